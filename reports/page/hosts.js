// The data of the host view: the hosts that `src/page/hosts` encodes, joined with the run's
// timeline. It describes hosts and servers in words, and does not touch the document.

/** The log's category for each timeline topic of a program's output. */
const OUTPUT_STREAMS = { output: "stdout", "error-output": "stderr" };

/** Formats a time with a no-break space, which keeps it on one line with its unit. */
const unbrokenSeconds = (us) => seconds(us).replace(" ", "\u00a0");

/** How a connection to another host ended, for each `end` that is worth mentioning. */
const LINK_ENDS = {
  "closed-by-peer": "closed by the peer",
  reset: "reset",
  "timed-out": "timed out",
  "program-ended": "ended with the process",
};

class Hosts {
  constructor(run) {
    const { hosts, focus } = run.hosts;
    Object.assign(this, { run, focus });
    this.servers = Array.from({ length: run.servers }, (_, i) => (
      { name: `s${i + 1}`, periods: this.serverPeriods(i + 1) }));
    this.list = hosts.map((host, index) => ({
      ...host, index, isInvolved: focus.hosts.includes(index), lines: [], callers: [],
    }));
    for (const [host, claim] of focus.claims) hosts[host].claims[claim].isInViolation = true;
    const byName = new Map(this.list.map((host) => [host.name, host]));
    for (const { name, links } of this.list) {
      for (const link of links) byName.get(link.peer)?.callers.push({ ...link, name });
    }
    /** The log: one line for each timeline entry. `host` is undefined for other subjects. */
    this.lines = run.timeline.map(([at, who, topic, text, event], index) => {
      // A session's expiry is an event of a server, but it matters to the session's owner.
      const host = byName.get(event.type === "leader-expired-session" ? event.owner : who);
      const stream = host && OUTPUT_STREAMS[topic];
      // The timeline names a fault that ends only by its label.
      const action = event.type === "fault-ended" && event.action ? ` (${event.action})` : "";
      // A run has hundreds of random preemptions. Those that a shrunk run lists remain events.
      const isFrequent = event.type === "preempted" && event.random;
      const line = {
        index, at, host,
        who: who || (topic.startsWith("fault") ? "fault" : ""),
        category: isFrequent ? "preemptions" : stream ?? (host || !who ? "events" : "servers"),
        text: stream ? printed(text) : text + action,
        isFailure: event.type === "program-failed",
        isAlarming: ["fault", "violation", "expiry"].includes(topic)
          || ["program-failed", "leader-expired-session"].includes(event.type),
      };
      if (!isFrequent) host?.lines.push(line);
      return line;
    });
  }

  /** Describes a claim, as in `holds "lock" from 1.000 s to 2.000 s`. */
  describeClaim({ object, since, until, is_open_lease: isOpenLease }) {
    const start = `"${plain(object, 80)}" from ${unbrokenSeconds(since)}`;
    if (isOpenLease) return `leases ${start}; the lease's expiry is not recorded`;
    const end = until < this.run.end ? unbrokenSeconds(until) : "the end of the run";
    return `holds ${start} to ${end}`;
  }

  /**
   * Splits a session into consecutive periods. A period's `state` is `connected`, `disconnected`,
   * or `unaware` if the session has expired and the program has not noticed yet.
   */
  static periodsOf({ connections, expired, noticed }) {
    const end = expired ?? Infinity;
    const periods = connections.flatMap(({ server, since, until }, i) => [
      { state: "connected", server, since, until: Math.min(until, end) },
      {
        state: "disconnected",
        since: until,
        until: Math.min(connections[i + 1]?.since ?? expired ?? until, end),
      },
    ]);
    if (expired !== null) {
      periods.push({ state: "unaware", since: end, until: noticed ?? connections.at(-1).until });
    }
    return periods.filter(({ since, until }) => until > since);
  }

  /** Describes a period from `periodsOf`, first in full and then in shorter forms. */
  static describePeriod({ state, server }) {
    return {
      connected: [`connected to s${server}`, `s${server}`],
      disconnected: ["disconnected"],
      unaware: ["unaware that its session expired", "unaware"],
    }[state];
  }

  /** Describes a period of connections to another host, first in full and then as labels. */
  static describeLink({ peer, port, end }) {
    return end === "refused" ? [`refused by ${peer}:${port}`, `${peer} refuses`, "refused"]
      : [`connected to ${peer}:${port}`, `→ ${peer}:${port}`, `→ ${peer}`];
  }

  static describeCut({ servers }) {
    return `cut off from ${servers.map((server) => `s${server}`).join(" ")}`;
  }

  /** Describes the state of `host` at a time, as phrases. Falls back to its last output. */
  stateAt(host, at) {
    const isOn = (period) => this.run.isOn(period, at);
    const claims = host.claims.filter(isOn);
    const phrases = claims.map((claim) => this.describeClaim(claim));
    if (host.down.some(isOn)) phrases.push("down");
    for (const session of host.sessions) {
      const period = Hosts.periodsOf(session).find(isOn);
      const { expired } = session;
      const outlivesSession = expired !== null && expired <= at
        && claims.some(({ since }) => since <= expired);
      if (period?.state === "unaware") {
        phrases.push(`unaware that its session expired at ${unbrokenSeconds(expired)}`);
      } else if (period) phrases.push(Hosts.describePeriod(period)[0]);
      else if (outlivesSession) phrases.push(`its session expired at ${unbrokenSeconds(expired)}`);
    }
    phrases.push(...host.cuts.filter(isOn).map(Hosts.describeCut));
    // Connections come last, because there can be more of them than the panel shows.
    const links = host.links.filter(isOn).map((link) => Hosts.describeLink(link)[0]);
    const callers = host.callers.filter((link) => link.end !== "refused" && isOn(link));
    const names = [...new Set(callers.map(({ name }) => name))];
    // A caller does not notice a power loss, so its connection can outlast the host.
    if (names.length && !host.down.some(isOn)) links.push(`connections from ${names.join(", ")}`);
    if (phrases.length) return [...new Set([...phrases, ...links])];
    const output = host.lines.findLast((line) => line.at <= at && line.category !== "events");
    return [...(output ? [`last output: ${output.text}`] : []), ...links];
  }

  /** Splits a server's run into periods whose `state` is `leader`, `up`, `paused` or `down`. */
  serverPeriods(server) {
    const { run } = this;
    const changes = [0, ...run.roles[server].at, ...run.lives[server].at].sort((a, b) => a - b);
    const periods = [];
    for (const since of changes) {
      const up = run.roleAt(server, since)?.established ? "leader" : "up";
      const state = [up, "paused", "down"][run.lifeAt(server, since)];
      const last = periods.at(-1);
      if (last?.state === state) continue;
      if (last) last.until = since;
      periods.push({ state, since, until: run.end });
    }
    return periods;
  }
}
