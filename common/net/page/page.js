/* page.js - shows status.json, and reads it again every second.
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
	leaving: "yellow" };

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
	fillList(list, lines, makeNew("li"), (li, line) => setText(li, tidy(line)));
}

/* A table whose cells are only text; `numbers` are the columns on the right. */
function fillTable(section, rows, numbers = []) {
	section.hidden = rows.length === 0;
	fillList(find("tbody", section), rows, makeNew("tr"), (tr, cells) =>
		fillList(tr, cells, makeNew("td"), (td, cell, i) => {
			setText(td, cell);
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

function showTime(ms) {
	const time = new Date(ms), today = new Date();
	const clock = time.toLocaleTimeString("en", { hour12: false });
	return time.toDateString() === today.toDateString() ? clock
		: time.toLocaleDateString("en", { day: "numeric", month: "short" }) + " " + clock;
}

/* --- charts -------------------------------------------------------------------------------- */

/* Points [time, requests, errors] of the last minutes, by pool and server. */
const measured = new Map();
const keyOf = (pool, server) => JSON.stringify([pool, server]);

function remember(pool, server, atMs, traffic) {
	const points = measured.get(keyOf(pool, server)) || [];
	if (isNumber(traffic.requests_per_s) && (points.length === 0 || points.at(-1)[0] < atMs))
		points.push([atMs, traffic.requests_per_s, traffic.errors_per_s || 0]);
	while (points.length > 0 && points[0][0] < atMs - CHART_MS) points.shift();
	measured.set(keyOf(pool, server), points);
	return points;
}

/* What the proxies have kept from before this page looked. It ends just before `atMs`. */
function rememberHistory(history, atMs) {
	for (const [pool, servers] of Object.entries(history.pools || {}))
		for (const [server, { requests, errors }] of Object.entries(servers))
			measured.set(keyOf(pool, server), requests.map((count, i) =>
				[atMs - (requests.length - i) * history.step_ms, count, errors[i]]));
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

function fillServer(tr, server, i, pool, atMs) {
	const traffic = server.traffic || {};
	setClass(find(".key", tr), "key c" + i % COLORS);
	setText(find(".name", tr), server.server);
	setText(find("th small", tr), server.primary || server.address || "");
	setText(find(".share", tr), showShare(server));
	setClass(find(".state", tr), "state " + (STATE_COLORS[server.state] || ""));
	setText(find(".state span", tr), server.state);
	setText(find(".state small", tr), server.since ? "since " + showTime(server.since) : showProtection(server));
	setText(find(".rate", tr), show(traffic.requests_per_s));
	fillErrors(find(".errors", tr), traffic.errors_per_s);
	setText(find(".median", tr), showMs(traffic.recent_p50_us));
	setText(find(".slowest", tr), showMs(traffic.recent_p99_us));
	setClass(find(".chart", tr), "chart c" + i % COLORS);
	drawChart(find(".chart", tr), remember(pool, server.server, atMs, traffic), atMs);
}

function fillPool(section, words, doc) {
	const known = (doc.servers || []).find((p) => p.pool === words.pool) || { servers: [] };
	section.dataset.pool = words.pool;
	setText(find("h2", section), words.pool);
	setText(find(".word", section), words.word);
	setClass(find(".word", section), "word " + words.color);
	fillLines(find(".lines", section), words.lines);
	setText(find("dd.rate", section), show(poolRate(known, "requests_per_s")));
	fillErrors(find("dd.errors", section), poolRate(known, "errors_per_s"));
	setText(find("dd.hits", section), show(known.hit_percent) + (isNumber(known.hit_percent) ? " %" : ""));
	drawRing(find(".ring", section), words, known.servers);
	fillList(find("tbody", section), known.servers, copyOf("server"),
		(tr, server, i) => fillServer(tr, server, i, words.pool, doc.at_ms));
	fillTable(find(".copies", section), copyRows(known.servers), [4]);
}

/* --- the rest ------------------------------------------------------------------------------ */

function fillLog(section, entries) {
	section.hidden = entries.length === 0;
	fillList(find("ol", section), entries, makeNew("li"), (li, e) => {
		if (!li.firstChild) li.append(document.createElement("time"), document.createElement("span"));
		setText(li.firstChild, showTime(e.time));
		setText(li.lastChild, (e.pool ? e.pool + ": " : "") + e.text);
	});
}

function proxyState(agent, proxy) {
	if (!agent.live) return "its host is silent";
	if (proxy.error) return proxy.error;
	return proxy.lag > 0 ? "behind: it has not taken over the newest topology" : "up to date";
}

function fillProxies(section, words, agents) {
	fillTable(section, agents.flatMap((a) => [
		...(a.dead_proxies || []).map((p) => [a.agent, p.name, "dead since " + showTime(p.since)]),
		...a.proxies.map((p) => [a.agent, p.name, proxyState(a, p)])]));
	fillLines(find(".lines", section), words.hosts);
	if (words.hosts.length > 0) section.hidden = false;
	find("table", section).hidden = agents.length === 0;
}

function fillPage(doc) {
	const words = doc.words, status = doc.status || {};
	document.title = `${words.word} - Twinring`;
	setText(find("#where"), `${doc.from} ${doc.name} · ${showTime(doc.at_ms)}`);
	setClass(find("#summary"), words.color);
	setText(find("#word"), words.word);
	setText(find("#text"), tidy(words.text));
	const pools = [...words.pools].sort((a, b) => b.rank - a.rank); /* the worst first */
	fillList(find("#pools"), pools, copyOf("pool"), (section, pool) => fillPool(section, pool, doc));
	fillLog(find("#log"), doc.log || []);
	fillProxies(find("#proxies"), words, status.agents || []);
	fillTable(find("#slow"), (doc.slow || []).map((s) => [showTime(s.at_ms),
		`${s.pool}: ${s.command} ${s.key}`, s.server || "", showMs(s.took_us), showMs(s.server_us)]), [3, 4]);
	fillTable(find("#hot"), (doc.hot || []).map((h) => [h.pool, h.key, show(h.percent, 1)]), [2]);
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
			fillPage(doc);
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

document.addEventListener("visibilitychange", () => document.hidden || read());
read();
