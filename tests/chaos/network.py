"""The network between the hosts, the servers and ZooKeeper: all of it in one namespace of the test,
but for the hosts, which have one each."""

import subprocess

from program import Program

BRIDGE = "br0"
ZOOKEEPER_IP, ZOOKEEPER_PORT = "10.99.0.2", 2181
TEST_IP = "10.99.0.1"
# A program listens so much above the port that others know: between them is the relay.
BEHIND_RELAY = 10000


def box_ip(number):
    return f"10.99.1.{number + 1}"


def host_ip(number):
    return f"10.99.2.{number + 1}"


def run(*argv):
    subprocess.run([str(a) for a in argv], check=True, capture_output=True)


class Network:
    def __init__(self, relay_program, boxes, hosts, ports, log):
        """ports: where each box has a server."""
        run("ip", "link", "set", "lo", "up")
        # Else it takes the address of a port that comes later, and earlier hosts are cut off.
        run("ip", "link", "add", BRIDGE, "address", "02:00:00:00:00:01", "type", "bridge")
        run("ip", "link", "set", BRIDGE, "up")
        for ip in (TEST_IP, ZOOKEEPER_IP, *map(box_ip, range(boxes))):
            run("ip", "address", "add", f"{ip}/16", "dev", BRIDGE)
        self.rules = []  # of iptables, until mend()
        self.routes = []  # (what goes there, as for delay(); arguments of the relay)
        for i in range(boxes):
            for port in ports:
                self.routes.append(((box_ip(i), port),
                                    [box_ip(i), port, box_ip(i), port + BEHIND_RELAY]))
        for i in range(hosts):
            self.routes.append(((host_ip(i), "zookeeper"),
                                [ZOOKEEPER_IP, self.zookeeper_port(i), ZOOKEEPER_IP,
                                 ZOOKEEPER_PORT]))
        arguments = [a for _, route in self.routes for a in route]
        self.relay = Program("relay", [relay_program, *arguments], log, stdin=subprocess.PIPE)
        self.relay.start()

    @staticmethod
    def zookeeper_port(host):
        """Each host has a way of its own to ZooKeeper."""
        return ZOOKEEPER_PORT + 1 + host

    def add_host(self, number, namespace):
        """Connect the namespace of a process, with one cable."""
        cable = f"host{number}"
        run("ip", "link", "add", cable, "type", "veth", "peer", "name", "eth0", "netns", namespace)
        run("ip", "link", "set", cable, "master", BRIDGE, "up")
        for words in (["link", "set", "lo", "up"], ["link", "set", "eth0", "up"],
                      ["address", "add", f"{host_ip(number)}/16", "dev", "eth0"]):
            run("nsenter", "-t", namespace, "-n", "ip", *words)

    def delay(self, where, milliseconds):
        """where: (ip of a box, port) or (ip of a host, "zookeeper"); 0 ends it."""
        number = [name for name, _ in self.routes].index(where)
        self.relay.popen.stdin.write(f"{number} {milliseconds}\n".encode())
        self.relay.popen.stdin.flush()

    def cut(self, host, ip, direction="both"):
        """Drop what host sends to ip ("there"), what ip sends to it ("back"), or both.
        Returns what mend() needs."""
        there = ["INPUT", "-s", host_ip(host), "-d", ip, "-j", "DROP"]
        back = ["OUTPUT", "-s", ip, "-d", host_ip(host), "-j", "DROP"]
        rules = {"there": [there], "back": [back], "both": [there, back]}[direction]
        return self._add(rules)

    def isolate(self, ip, port, host):
        """Only this host reaches the server: its replicas and the other hosts do not.
        Returns what mend() needs."""
        rules = [["INPUT", "!", "-s", host_ip(host), "-d", ip, "-p", "tcp", "--dport", port, "-j", "DROP"],
                 ["OUTPUT", "!", "-d", host_ip(host), "-s", ip, "-p", "tcp", "--sport", port, "-j", "DROP"]]
        return self._add(rules)

    def hide(self, host, ip, port):
        """This host does not reach the server. Returns what mend() needs."""
        rule = ["INPUT", "-s", host_ip(host), "-d", ip, "-p", "tcp", "--dport", port, "-j", "DROP"]
        back = ["OUTPUT", "-d", host_ip(host), "-s", ip, "-p", "tcp", "--sport", port, "-j", "DROP"]
        return self._add([rule, back])

    def alias(self, host, ip, port, target):
        """This host's new connections to the server lead to `target`. Returns what mend() needs."""
        rule = ["PREROUTING", "-t", "nat", "-s", host_ip(host), "-d", ip, "-p", "tcp",
                "--dport", port, "-j", "DNAT", "--to-destination", target]
        return self._add([rule])

    @staticmethod
    def end_aliased(namespace, ip, port):
        """Connections keep their target when an alias ends. This closes those of one host."""
        run("nsenter", "-t", namespace, "-n", "ss", "--kill", "dst", f"{ip}:{port}")

    def _add(self, rules):
        self.rules += rules
        for rule in rules:
            run("iptables", "-w", "-A", *rule)
        return rules

    def mend(self, rules):
        for rule in rules:
            run("iptables", "-w", "-D", *rule)
            self.rules.remove(rule)

    def disturbs(self, host):
        """True while a rule names this host, or isolates a server."""
        return any(host_ip(host) in rule or "!" in rule for rule in list(self.rules))
