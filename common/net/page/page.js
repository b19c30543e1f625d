/* page.js - shows status.json, and reads it again every second. In a fleet, fleet.json has the
 * figures of all hosts.
 *
 * The agent and the proxy send whole sentences and colours; nothing is judged here. Names of pools,
 * servers and keys may be anybody's text: they only ever become text nodes.
 */
"use strict";

const EVERY_MS = 1000, HIDDEN_MS = 10000, SOON_MS = 200;
const LOST_MS = 5000;        /* without an answer, until the page says so */
const CHART_MS = 5 * 60000, CHART_LEAST_MS = 60000, CHART_GAP_MS = 30000;
const HISTORY_TRIES = 30;
const COLORS = 8;            /* classes c0 ... c7 */
const STATE_COLORS = { up: "green", failing: "red", out: "red", returning: "yellow", joining: "yellow",
	leaving: "yellow", slow: "yellow" };
const ROWS = 6;              /* of each table below the pools */
const FINDINGS = 12;
const LONG_WORD = 28;        /* letters; a longer word may be broken */

const find = (selector, inside = document) => inside.querySelector(selector);

/* Change only what is different, so that a selection, the focus and screen readers are left alone. */
function setText(element, text) {
	if (element.textContent !== text) element.textContent = text;
}

function setClass(element, name) {
	if (element.getAttribute("class") !== name) element.setAttribute("class", name);
}

/* Make the children of `parent` one for each item, by `make()`, and let `fill` update each. */
function fillList(parent, items, make, fill) {
	while (parent.children.length > items.length) parent.lastElementChild.remove();
	while (parent.children.length < items.length) parent.append(make());
	items.forEach((item, i) => fill(parent.children[i], item, i));
}

const copyOf = (id) => () => find("#" + id).content.firstElementChild.cloneNode(true);
const makeNew = (tag) => () => document.createElement(tag);

function fillLines(list, lines) {
	fillList(list, lines, makeNew("li"), (li, line) => setWords(li, tidy(line)));
}

/* A table whose cells are only text; `numbers` are the columns on the right. */
function fillTable(section, rows, numbers = []) {
	section.hidden = rows.length === 0;
	fillList(find("tbody", section), rows, makeNew("tr"), (tr, cells) =>
		fillList(tr, cells, makeNew("td"), (td, cell, i) => {
			setWords(td, cell);
			setClass(td, numbers.includes(i) ? "number" : "");
		}));
}

/* --- numbers and times --------------------------------------------------------------------- */

/* In a terminal three blanks part a line in two. */
const tidy = (line) => line.replace(/ {3}/g, " · ");
const isNumber = (value) => typeof value === "number";
const show = (value, digits = 0) => isNumber(value)
	? value.toLocaleString("en", { minimumFractionDigits: digits, maximumFractionDigits: digits }) : "–";
const showMs = (us) => show(us > 0 ? us / 1000 : null, 2); /* 0: nothing was measured */
const showRate = (perSecond) => show(perSecond, perSecond < 9.95 ? 1 : 0);
const withUnit = (text, unit) => text === "–" ? text : `${text} ${unit}`;

function showBytes(bytes, per = "") {
	if (!isNumber(bytes)) return "–";
	const units = ["B", "kB", "MB", "GB", "TB"];
	let unit = 0;
	for (; bytes >= 999.5 && unit + 1 < units.length; unit++) bytes /= 1000;
	return `${show(bytes, unit > 0 && bytes < 9.95 ? 1 : 0)} ${units[unit]}${per}`;
}

/* A line may end at a blank, but not between a number and its unit, nor at a hyphen or slash. */
function setWords(element, text) {
	if (element.textContent === text) return;
	element.replaceChildren(...text.split(/(?<!\d) | (?!(?:ms|[kMGT]?B|%|(?:calls|requests)\/s)(?!\w))/)
		.flatMap((word, i) => {
			const span = document.createElement("span");
			span.className = word.length > LONG_WORD ? "long" : "whole";
			span.textContent = word;
			return i > 0 ? [" ", span] : [span];
		}));
}

function showTime(ms) {
	const time = new Date(ms), today = new Date();
	const clock = time.toLocaleTimeString("en", { hour12: false });
	return time.toDateString() === today.toDateString() ? clock
		: time.toLocaleDateString("en", { day: "numeric", month: "short" }) + " " + clock;
}

/* --- charts -------------------------------------------------------------------------------- */

/* Points [time, requests, errors, median, 99 %] of the last minutes, by scope, pool and server.
 * Without a server: points [time, per cent of hits or null] of the pool. */
const measured = new Map();
const keyOf = (scope, pool, server) => JSON.stringify([scope, pool, server]);

function remember(key, atMs, traffic) {
	const points = measured.get(key) || [];
	if (isNumber(traffic.requests_per_s) && (points.length === 0 || points.at(-1)[0] < atMs))
		points.push([atMs, traffic.requests_per_s, traffic.errors_per_s || 0,
			traffic.recent_p50_us || 0, traffic.recent_p99_us || 0]);
	while (points.length > 0 && points[0][0] < atMs - CHART_MS) points.shift();
	measured.set(key, points);
	return points;
}

function rememberHits(key, atMs, percent) {
	const points = (measured.get(key) || []).filter((p) => p[0] >= atMs - CHART_MS && p[0] < atMs);
	points.push([atMs, percent]);
	measured.set(key, points);
	return points;
}

/* What the proxies have kept from before this page looked. It ends just before `atMs`. */
function rememberHistory(history, atMs) {
	for (const [pool, servers] of Object.entries(history.pools || {}))
		for (const [server, { requests, errors, p50_us = [], p99_us = [] }] of Object.entries(servers))
			measured.set(keyOf("host", pool, server), requests.map((count, i) =>
				[atMs - (requests.length - i) * history.step_ms, count, errors[i], p50_us[i] || 0, p99_us[i] || 0]));
	for (const [pool, { hits, misses }] of Object.entries(history.reads || {}))
		measured.set(keyOf("host", pool), hits.map((count, i) => [atMs - (hits.length - i) * history.step_ms,
			count + misses[i] > 0 ? 100 * count / (count + misses[i]) : null]));
}

function forgetOld(atMs) {
	for (const [key, points] of measured)
		if (points.length === 0 || points.at(-1)[0] < atMs - CHART_MS) measured.delete(key);
}

function drawChart(svg, points, atMs) {
	const top = Math.max(1, ...points.map((p) => Math.max(p[1], p[2])));
	const spanMs = Math.max(CHART_LEAST_MS, points.length > 0 ? atMs - points[0][0] : 0);
	const places = (column) => points.map((p) =>
		`${(300 - (atMs - p[0]) / spanMs * 300).toFixed(1)} ${(39 - p[column] / top * 37).toFixed(1)}`);
	const at = places(1), hasErrors = points.length > 1 && points.some((p) => p[2] > 0);
	find(".failed", svg).setAttribute("d", hasErrors ? "M" + places(2).join("L") : "");
	find(".line", svg).setAttribute("d", at.length > 1 ? "M" + at.join("L") : "");
	find(".area", svg).setAttribute("d", at.length > 1
		? `M${at[0].split(" ")[0]} 40L${at.join("L")}L${at.at(-1).split(" ")[0]} 40Z` : "");
}

function fillSpan(figure, spanMs) {
	const seconds = Math.round(spanMs / 1000);
	setText(find(".span span", figure), seconds < 120 ? `${seconds} s ago` : `${Math.round(seconds / 60)} min ago`);
}

/* The line has a gap where nothing was read. "h0" makes a dot of a single point. */
function drawHits(figure, points, atMs) {
	const known = points.filter((p) => isNumber(p[1]));
	figure.hidden = known.length === 0;
	if (figure.hidden) return;
	const spanMs = Math.max(CHART_LEAST_MS, atMs - known[0][0]);
	find(".found", figure).setAttribute("d", points.map((p, i) => !isNumber(p[1]) ? ""
		: `${isNumber(points[i - 1]?.[1]) ? "L" : "M"}${(300 - (atMs - p[0]) / spanMs * 300).toFixed(1)} `
			+ `${(100 - p[1]).toFixed(1)}h0`).join(""));
	fillSpan(figure, spanMs);
	find("svg", figure).setAttribute("aria-label", `Hits went from ${show(known[0][1])} % to ${show(known.at(-1)[1])} %`);
}

function makeLatencyLines() {
	const svg = "http://www.w3.org/2000/svg", g = document.createElementNS(svg, "g");
	for (const name of ["p50", "p99"])
		g.appendChild(document.createElementNS(svg, "path")).setAttribute("class", name);
	return g;
}

/* `lines`: the points of each server. The scale is logarithmic: a slow server must not flatten the others. */
function drawLatency(figure, servers, lines, atMs) {
	let least = Infinity, most = 0, firstMs = atMs - CHART_LEAST_MS;
	for (const p of lines.flat().filter((point) => point[4] > 0)) {
		least = Math.min(least, Math.max(1, p[3]));
		most = Math.max(most, p[4]);
		firstMs = Math.min(firstMs, p[0]);
	}
	figure.hidden = most === 0;
	if (figure.hidden) return;
	const low = Math.floor(Math.log10(least)), high = Math.max(low + 1, Math.ceil(Math.log10(most)));
	const height = (power) => ((high - power) / (high - low) * 100).toFixed(1);
	const powers = Array.from({ length: high - low + 1 }, (_, i) => low + i);
	const path = (points, column) => points.map((p, i) => p[column] <= 0 ? ""
		: `${i > 0 && points[i - 1][column] > 0 ? "L" : "M"}${((p[0] - firstMs) / (atMs - firstMs) * 300).toFixed(1)} `
			+ height(Math.log10(p[column]))).join("");
	fillList(find(".scale", figure), powers, makeNew("span"),
		(span, power) => setText(span, show(10 ** power / 1000, Math.max(0, 3 - power)) + " ms"));
	find(".grid", figure).setAttribute("d", powers.map((power) => `M0 ${height(power)}H300`).join(""));
	fillList(find("g", figure), lines, makeLatencyLines, (g, points, i) => {
		setClass(g, "c" + i % COLORS);
		g.firstElementChild.setAttribute("d", path(points, 3));
		g.lastElementChild.setAttribute("d", path(points, 4));
	});
	fillSpan(figure, atMs - firstMs);
	find("svg", figure).setAttribute("aria-label", "99 % of the replies came within: "
		+ servers.map((s) => `${s.server} ${showMs(s.traffic?.recent_p99_us)} ms`).join(", "));
}

/* --- rings --------------------------------------------------------------------------------- */

/* What a server will have when all keys have moved, and what it has of that by now, in per cent. */
function arcOf(server, movedPercent) {
	const now = server.share_percent || 0;
	const whole = isNumber(server.next_share_percent) ? server.next_share_percent : now;
	const has = whole > now ? now + (whole - now) * (movedPercent || 0) / 100 : whole;
	return { whole, has };
}

function drawArc(circle, begin, length) {
	circle.setAttribute("stroke-dasharray", `${length.toFixed(2)} ${(100 - length).toFixed(2)}`);
	circle.setAttribute("stroke-dashoffset", (25 - begin).toFixed(2)); /* 25: begin at the top */
}

function makeArc() {
	const svg = "http://www.w3.org/2000/svg", g = document.createElementNS(svg, "g");
	for (const name of ["to-come", "here"]) {
		const circle = document.createElementNS(svg, "circle");
		for (const [key, value] of Object.entries({ cx: 60, cy: 60, r: 50, pathLength: 100, class: name }))
			circle.setAttribute(key, value);
		g.append(circle);
	}
	return g;
}

function drawRing(svg, words, servers) {
	const inUse = servers.filter((s) => s.state !== "out" && s.state !== "failing").length;
	const moving = isNumber(words.moved_percent);
	const gap = servers.length > 1 && servers.length < 40 ? 0.6 : 0;
	let begin = 0;
	fillList(find(".arcs", svg), servers, makeArc, (g, server, i) => {
		const arc = arcOf(server, words.moved_percent);
		const room = Math.max(0, arc.whole - gap);
		setClass(g, "c" + i % COLORS);
		drawArc(g.firstElementChild, begin, room);
		drawArc(g.lastElementChild, begin, Math.min(room, arc.has));
		begin += arc.whole;
	});
	setText(find(".big", svg), moving ? words.moved_percent + " %"
		: inUse === servers.length ? String(inUse) : `${inUse} of ${servers.length}`);
	setText(find(".small", svg), moving ? "of keys moved" : inUse === 1 ? "server in use" : "servers in use");
	svg.setAttribute("aria-label", "Share of the keys: "
		+ servers.map((s) => `${s.server} ${show(arcOf(s).whole)} %`).join(", "));
}

/* --- pools --------------------------------------------------------------------------------- */

function showShare(server) {
	const now = show(server.share_percent, 1), next = server.next_share_percent;
	return isNumber(next) && show(next, 1) !== now ? `${now} → ${show(next, 1)}` : now;
}

/* A server without replicas has no list of copies, or only itself in it. */
const hasReplicas = (server) => (server.copies || []).length > 1;

function showProtection(server) {
	if (!hasReplicas(server) || typeof server.protected !== "boolean") return "";
	return server.protected ? "protected" : "not protected";
}

function copyRows(servers) {
	return servers.filter(hasReplicas).flatMap((s) =>
		s.copies.map((c) => [s.server, c.address, c.rack || "–", c.role, show(c.lag_bytes)]));
}

/* Only the shards of a Redis Cluster have slots. */
const slotRows = (servers) => servers.filter((s) => isNumber(s.slots))
	.map((s) => [s.server, show(s.slots), s.slot_text || "–"]);

function fillErrors(element, perSecond) {
	setText(element, show(perSecond));
	element.classList.toggle("some", perSecond > 0);
}

/* Clients ask a pool; below a route only its servers are asked. */
function poolRate(pool, figure) {
	const rates = pool.servers.map((s) => s.traffic && s.traffic[figure]).filter(isNumber);
	if (pool.requests_per_s > 0) return pool[figure];
	return rates.length > 0 ? rates.reduce((a, b) => a + b, 0) : null;
}

function fillServer(tr, server, i, points, atMs) {
	const traffic = server.traffic || {};
	const state = server.state === "up" && server.isSlow ? "slow" : server.state;
	setClass(find(".key", tr), "key c" + i % COLORS);
	setText(find(".name", tr), server.server);
	setText(find("th small", tr), isNumber(server.slots) ? `${show(server.slots)} slots`
		: server.pod || server.primary || server.address || "");
	setText(find(".share", tr), showShare(server));
	setClass(find(".state", tr), "state " + (STATE_COLORS[state] || ""));
	setText(find(".state span", tr), state);
	setText(find(".state small", tr), server.since ? "since " + showTime(server.since) : showProtection(server));
	setText(find(".rate", tr), show(traffic.requests_per_s));
	fillErrors(find(".errors", tr), traffic.errors_per_s);
	setText(find(".median", tr), showMs(traffic.recent_p50_us));
	setText(find(".slowest", tr), showMs(traffic.recent_p99_us));
	setText(find(".bytes-in", tr), showBytes(traffic.request_bytes_per_s, "/s"));
	setText(find(".bytes-out", tr), showBytes(traffic.response_bytes_per_s, "/s"));
	setClass(find(".chart", tr), "chart c" + i % COLORS);
	drawChart(find(".chart", tr), points, atMs);
}

/* The pool of status.json, with the figures of the fleet if they are shown. */
function poolOf(name, doc, fleet) {
	const own = (doc.servers || []).find((p) => p.pool === name) || { servers: [] };
	const all = fleet && (fleet.traffic[name] || { servers: {} });
	const slow = (doc.status?.pools || []).find((p) => p.pool === name)?.slow_servers
		|| doc.usage?.slow_servers[name] || {};
	return { ...(all || own), servers: own.servers.map((s) => ({
		...s, traffic: all ? all.servers[s.server] : s.traffic, isSlow: Object.hasOwn(slow, s.server) })) };
}

/* The points of each server. The fleet's begin when the page is opened, so for their first minute the
 * charts show this host's, if it has used the pool. */
function chartLines(name, doc, fleet) {
	const linesOf = (scope, told) => poolOf(name, doc, told).servers.map((s) =>
		remember(keyOf(scope, name, s.server), doc.at_ms, s.traffic || {}));
	const own = linesOf("host", null), all = fleet ? linesOf("fleet", fleet) : [];
	const isOwn = !fleet || (own.some((points) => points.some((p) => p[1] + p[2] > 0))
		&& !all.some((points) => points.length > 0 && points[0][0] <= doc.at_ms - CHART_LEAST_MS));
	const hitsOf = (scope, told) => rememberHits(keyOf(scope, name), doc.at_ms, poolOf(name, doc, told).hit_percent);
	const ownHits = hitsOf("host", null), allHits = fleet ? hitsOf("fleet", fleet) : [];
	return { lines: isOwn ? own : all, hits: isOwn ? ownHits : allHits, isOwn };
}

function fillLocalCache(list, cache) {
	list.hidden = !cache;
	if (!cache) return;
	setText(find(".cache-hits", list), withUnit(show(cache.hit_percent), "%"));
	setText(find(".cache-reads", list), show(cache.hits_per_s));
	setText(find(".cache-traffic", list), showBytes(cache.saved_bytes_per_s, "/s"));
	setText(find(".cache-keys", list), show(cache.keys));
	setText(find(".cache-memory", list), `${showBytes(cache.bytes)} of ${showBytes(cache.limit_bytes)}`);
}

/* The reader's choices, by pool. A choice ends when the pool's word changes. */
const folds = new Map();

/* Beside other pools, a healthy one shows only its state and its figures. */
function fillFold(section, words, hasOthers) {
	if (folds.get(words.pool)?.word !== words.word) folds.delete(words.pool);
	const isFolded = hasOthers && (folds.get(words.pool)?.isFolded ?? words.word === "OK");
	const button = find(".fold", section);
	section.classList.toggle("folded", isFolded);
	button.hidden = !hasOthers;
	button.setAttribute("aria-expanded", !isFolded);
	setText(button, isFolded ? "Show servers" : "Hide servers");
	button.onclick = () => {
		folds.set(words.pool, { word: words.word, isFolded: !isFolded });
		fillFold(section, words, hasOthers);
	};
}

function fillPool(section, words, doc, fleet) {
	const known = poolOf(words.pool, doc, fleet);
	const { lines, hits, isOwn } = chartLines(words.pool, doc, fleet);
	for (const note of section.querySelectorAll(".whose")) setText(note, fleet && isOwn ? ", this host" : "");
	section.dataset.pool = words.pool;
	fillFold(section, words, doc.words.pools.length > 1);
	setText(find("h2", section), words.pool);
	setText(find(".word", section), words.word);
	setClass(find(".word", section), "word " + words.color);
	fillLines(find(".lines", section), words.lines);
	setText(find("dd.rate", section), show(poolRate(known, "requests_per_s")));
	fillErrors(find("dd.errors", section), poolRate(known, "errors_per_s"));
	setText(find("dd.hits", section), show(known.hit_percent) + (isNumber(known.hit_percent) ? " %" : ""));
	setText(find("dd.bytes-in", section), showBytes(poolRate(known, "request_bytes_per_s"), "/s"));
	setText(find("dd.bytes-out", section), showBytes(poolRate(known, "response_bytes_per_s"), "/s"));
	setText(find("dd.median", section), withUnit(showMs(known.recent_p50_us), "ms"));
	setText(find("dd.slowest", section), withUnit(showMs(known.recent_p99_us), "ms"));
	fillLocalCache(find(".local-cache", section), known.local_cache);
	drawLatency(find(".latency", section), known.servers, lines, doc.at_ms);
	drawHits(find(".hit-chart", section), hits, doc.at_ms);
	drawRing(find(".ring", section), words, known.servers);
	fillList(find("tbody", section), known.servers, copyOf("server"),
		(tr, server, i) => fillServer(tr, server, i, lines[i], doc.at_ms));
	fillTable(find(".slots", section), slotRows(known.servers), [1]);
	fillTable(find(".copies", section), copyRows(known.servers), [4]);
}

/* --- what is slow or heavy ----------------------------------------------------------------- */

function showHosts({ hosts = [] }) {
	if (hosts.length === 0) return "";
	return "on " + hosts.slice(0, 2).join(", ") + (hosts.length > 2 ? ` and ${hosts.length - 2} more` : "");
}

const showRequest = (e) => [e.command, e.script, e.key, e.keys > 1 && `and ${e.keys - 1} more`].filter(Boolean).join(" ");

/* `rowOf` gives [what, details, numbers...] for an entry. Its pool and hosts are added to the details. */
function fillUsageTable(section, entries = [], rowOf) {
	section.hidden = entries.length === 0;
	fillList(find("tbody", section), entries.slice(0, ROWS), makeNew("tr"), (tr, entry) => {
		const [what, details, ...numbers] = rowOf(entry);
		fillList(tr, [what, ...numbers], makeNew("td"), (td, cell, i) => {
			setClass(td, i > 0 ? "number" : "");
			if (i > 0) return setText(td, cell);
			if (!td.firstChild) td.append(document.createElement("div"), document.createElement("small"));
			setWords(td.firstChild, cell);
			setWords(td.lastChild, [entry.pool, ...details, showHosts(entry)].filter(Boolean).join(" · "));
		});
	});
}

function fillUsage({ usage = {}, findings = [] }) {
	const lines = findings.filter((f) => f.kind !== "latency").slice(0, FINDINGS)
		.flatMap((f) => f.help ? [f, { pool: f.pool, kind: "advice", text: f.help }] : [f]);
	find("#findings").hidden = lines.length === 0;
	fillList(find("#findings ul"), lines, makeNew("li"), (li, f) => {
		if (!li.firstChild) li.append(document.createElement("b"), document.createElement("span"));
		setWords(li.firstChild, `${f.pool} · ${f.kind}`);
		setWords(li.lastChild, f.text);
	});
	find("#hidden-keys").hidden = ![usage.hot, usage.large, usage.slow].flat().some((e) => e?.is_hidden);
	fillUsageTable(find("#commands"), usage.commands,
		(e) => [e.command, [], showRate(e.per_s), showMs(e.mean_us), show(e.time_us_per_s / 1000, 1)]);
	fillUsageTable(find("#hot"), usage.hot, (e) => [e.key ?? "", [e.server], showRate(e.per_s), show(e.percent, 1)]);
	fillUsageTable(find("#large"), usage.large,
		(e) => [showRequest(e), [e.server, e.client], showBytes(e.bytes)]);
	fillUsageTable(find("#clients"), usage.clients,
		(e) => [e.client ?? "", [], showRate(e.per_s), show(e.percent, 1)]);
	fillUsageTable(find("#users"), usage.users, (e) => [e.user ?? "",
		[`${showBytes(e.request_bytes_per_s)}/s in`, `${showBytes(e.response_bytes_per_s)}/s out`,
			e.delays_per_s > 0 && "slowed by its rate"],
		showRate(e.per_s), showRate(e.errors_per_s)]);
	fillUsageTable(find("#slow"), usage.slow, (e) => [showRequest(e),
		[e.server, e.client_text, showTime(e.at_ms), e.error], showMs(e.took_us), showMs(e.server_us)]);
}

/* --- this host, or all --------------------------------------------------------------------- */

let wantsFleet = location.hash !== "#host";

const hasFleet = (doc) => doc.from === "agent"
	&& (doc.status?.agents || []).some((a) => a.live && a.agent !== doc.name);

/* `answer`: of fleet.json; or null. Returns it if its figures are shown. */
function fillScope(doc, answer) {
	const fleet = answer?.hosts?.answered.length > 0 ? answer : null;
	const own = `Rates, times and keys are only those of ${doc.from === "agent" ? "this host, " + doc.name : "this proxy"}.`;
	const why = !wantsFleet || !hasFleet(doc) ? ""
		: answer?.error ? ` The other hosts cannot be asked: ${answer.error}.` : " The other hosts are being asked.";
	setWords(find("#scope p"), fleet ? `Rates, times and keys are those of ${fleet.scope}. `
		+ "Percentiles are those of the slowest proxy." : own + why);
	find("#scope div").hidden = !hasFleet(doc);
	find("#show-fleet").setAttribute("aria-pressed", wantsFleet);
	find("#show-host").setAttribute("aria-pressed", !wantsFleet);
	return fleet;
}

function chooseScope(isFleet) {
	wantsFleet = isFleet;
	location.replace(isFleet ? "#fleet" : "#host");
	read();
}

/* --- the rest ------------------------------------------------------------------------------ */

function fillLog(section, entries) {
	section.hidden = entries.length === 0;
	fillList(find("ol", section), entries, makeNew("li"), (li, e) => {
		if (!li.firstChild) li.append(document.createElement("time"), document.createElement("span"));
		setText(li.firstChild, showTime(e.time));
		setWords(li.lastChild, (e.pool ? e.pool + ": " : "") + e.text);
	});
}

function proxyState(agent, proxy) {
	if (!agent.live) return "its host is silent";
	if (proxy.error) return proxy.error;
	return proxy.lag > 0 ? "behind: it has not applied the newest topology" : "up to date";
}

function fillProxies(section, agents) {
	fillTable(section, agents.flatMap((a) => [
		...(a.dead_proxies || []).map((p) => [a.agent, p.name, "dead since " + showTime(p.since)]),
		...a.proxies.map((p) => [a.agent, p.name, proxyState(a, p)])]));
}

function fillPage(doc, fleetAnswer = null) {
	const words = doc.words, status = doc.status || {}, fleet = fillScope(doc, fleetAnswer);
	document.title = `${words.word} - Twinring`;
	setText(find("#where"), `${doc.from} ${doc.name} · ${showTime(doc.at_ms)}`);
	setClass(find("#summary"), words.color);
	setText(find("#word"), words.word);
	setWords(find("#text"), tidy(words.text));
	const pools = [...words.pools].sort((a, b) => b.rank - a.rank); /* the worst first */
	fillList(find("#pools"), pools, copyOf("pool"), (section, pool) => fillPool(section, pool, doc, fleet));
	fillLog(find("#log"), doc.log || []);
	fillLines(find("#host-problems .lines"), words.hosts);
	find("#host-problems").hidden = words.hosts.length === 0;
	fillProxies(find("#proxies"), status.agents || []);
	fillUsage(fleet || doc);
	forgetOld(doc.at_ms);
}

/* --- again and again ----------------------------------------------------------------------- */

let answeredMs = Date.now(), drawnMs = 0, timer;

function sayLost() {
	if (Date.now() - answeredMs < LOST_MS) return;
	document.title = "NO ANSWER - Twinring";
	setClass(find("#summary"), "red");
	setText(find("#word"), "NO ANSWER");
	setText(find("#text"), "The program behind this page does not answer. What you see below is from "
		+ showTime(answeredMs) + ".");
}

/* The agent answers 202 while it asks its proxies. null: the charts begin empty. */
async function readHistory() {
	for (let tries = 0; tries < HISTORY_TRIES; tries++) {
		const answer = await fetch("history.json", { signal: AbortSignal.timeout(LOST_MS) });
		if (answer.status !== 202) return answer.ok ? answer.json() : null;
		await new Promise((resolve) => setTimeout(resolve, SOON_MS / 2));
	}
	return null;
}

/* The agent asks the other hosts only while this is read. A hidden page does not look. */
async function readFleet(doc) {
	if (!wantsFleet || !hasFleet(doc) || document.hidden) return null;
	const answer = await fetch("fleet.json", { signal: AbortSignal.timeout(LOST_MS) });
	return answer.status === 200 ? answer.json() : null;
}

async function read() {
	let nextMs = document.hidden ? HIDDEN_MS : EVERY_MS;
	clearTimeout(timer);
	try {
		const answer = await fetch("status.json", { signal: AbortSignal.timeout(LOST_MS) });
		if (answer.status === 200) {
			const doc = await answer.json();
			/* At first, and when the browser has let the page sleep. */
			if (doc.at_ms - drawnMs > CHART_GAP_MS) {
				const history = await readHistory().catch(() => null);
				if (history) rememberHistory(history, doc.at_ms);
			}
			drawnMs = doc.at_ms;
			const fleet = await readFleet(doc);
			fillPage(doc, wantsFleet ? fleet : null);
			answeredMs = Date.now();
		} else {
			nextMs = SOON_MS; /* 202: the first document is being made */
			sayLost();
		}
	} catch (error) {
		console.warn(error);
		sayLost();
	}
	clearTimeout(timer);
	timer = setTimeout(read, nextMs);
}

find("#show-fleet").addEventListener("click", () => chooseScope(true));
find("#show-host").addEventListener("click", () => chooseScope(false));
document.addEventListener("visibilitychange", () => document.hidden || read());
read();
