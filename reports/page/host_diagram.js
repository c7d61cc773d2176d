// The diagram of the host view: faults, then one lane for each host, then ZooKeeper's servers. It
// skips items that share a pixel, so dense rows stay cheap to paint. The log and the state panel
// have the same facts as text.

const BAR_ROW = 19; // the height of a row of bars, in pixels
const BAR = 15; // the height of a bar
const TICK_ROW = 12; // the height of the row of log lines
const LANE_PADDING = 6;
const BAR_ROWS_MAX = 3; // for a host's claims, and for its sessions; the rest share the last row
const LINK_ROWS_MAX = 4; // for a host's connections to other hosts
const HOST_FAULT_ROWS_MAX = 6;
const CONNECTORS_MAX = 16; // more lines between hosts would hide the lanes

class HostDiagram extends TimeCanvas {
  constructor(hosts, canvas, overview, told) {
    super(hosts.run, canvas, overview, told, LEFT);
    this.hosts = hosts;
    this.lanes = [];
    this.servers = hosts.servers.map((server) => ({ ...server, top: 0 }));
    this.drawn = { marks: [], labels: [] };
    this.faultRows = [];
    // If the violation concerns a resource, the strip of the whole run shows only that resource.
    const claims = hosts.list.flatMap((host) => host.claims);
    this.summaryClaims = claims.filter(({ object }) => object === (hosts.focus.object ?? object));
  }

  // ---- layout ----

  /** Selects the hosts that have a lane. */
  showHosts(hosts) {
    this.lanes = hosts.map((host) => ({
      host,
      rows: [
        ...this.claimRows(host), ...HostDiagram.sessionRows(host), ...HostDiagram.linkRows(host),
        { kind: "cuts", periods: host.cuts }, { kind: "down", periods: host.down },
      ],
    }));
    this.redraw();
  }

  /** Gives each resource a row, starting with the one that the violation concerns. */
  claimRows({ claims }) {
    const isFocus = (object) => Number(object === this.hosts.focus.object);
    const objects = [...new Set(claims.map(({ object }) => object))];
    objects.sort((a, b) => isFocus(b) - isFocus(a));
    const rowOf = new Map(objects.map((object, i) => [object, Math.min(i, BAR_ROWS_MAX - 1)]));
    const rows = objects.slice(0, BAR_ROWS_MAX).map(() => ({ kind: "claims", periods: [] }));
    for (const claim of claims) rows[rowOf.get(claim.object)].periods.push(claim);
    return rows;
  }

  /** Puts sessions that overlap in time into separate rows. */
  static sessionRows({ sessions }) {
    const rows = [];
    for (const session of sessions) {
      const periods = Hosts.periodsOf(session).map((period) => ({ ...period, session }));
      const { since } = session.connections[0];
      let row = rows.find(({ until }) => until <= since);
      if (!row && rows.length < BAR_ROWS_MAX) {
        rows.push(row = { kind: "sessions", periods: [], expiries: [], until: 0 });
      }
      row ??= rows.at(-1);
      for (const period of periods) row.periods.push(period);
      const { id, expired } = session;
      if (expired !== null) row.expiries.push({ id, since: expired, until: expired });
      row.until = Math.max(row.until, periods.at(-1)?.until ?? since);
    }
    for (const { periods, expiries } of rows) {
      for (const list of [periods, expiries]) list.sort((a, b) => a.since - b.since);
    }
    return rows;
  }

  /** Gives each destination a row while there are rows left, and then shares the free rows. */
  static linkRows({ links }) {
    const rows = [];
    for (const link of links) {
      const to = `${link.peer}:${link.port}`;
      const free = rows.filter(({ until }) => until <= link.since);
      let row = free.find((other) => other.to === to);
      if (!row && rows.length < LINK_ROWS_MAX) {
        rows.push(row = { kind: "links", periods: [], until: 0 });
      }
      row ??= free[0] ?? rows.at(-1);
      row.periods.push(link);
      Object.assign(row, { to, until: Math.max(row.until, link.until) });
    }
    return rows;
  }

  /** Packs the faults in the window into rows, leaving room for their descriptions if possible. */
  packFaults() {
    const rows = [];
    for (const fault of this.run.faults.filter((fault) => this.isInView(fault))) {
      const x = Math.max(this.left, this.x(fault.since));
      let row = rows.find(({ end }) => end <= x);
      if (!row && rows.length < HOST_FAULT_ROWS_MAX) rows.push(row = { end: 0, faults: [] });
      row ??= rows.reduce((best, other) => (other.end < best.end ? other : best));
      row.faults.push(fault);
      row.end = Math.max(row.end, this.x(fault.until), x + fault.what.length * 6.5 + 12);
    }
    // Keep the lanes in place while the reader drags them.
    const least = this.isHeld ? this.faultRows.length : Math.min(1, this.run.faults.length);
    while (rows.length < least) rows.push({ faults: [] });
    this.faultRows = rows;
  }

  /** Sets the width of the names, and the vertical position of each lane. */
  stack() {
    const pen = this.canvas.getContext("2d");
    pen.font = `600 13px ${getComputedStyle(this.canvas).fontFamily}`; // as in `#host-names`
    const widest = Math.max(...this.lanes.map(({ host }) => pen.measureText(host.name).width));
    const widthMax = Math.min(180, this.canvas.parentElement.clientWidth / 4);
    this.left = Math.round(Math.max(LEFT, Math.min(widthMax, widest + 22)));
    this.measure(this.canvas);
    this.packFaults();
    let top = RULER + this.faultRows.length * BAR_ROW + LANE_PADDING;
    for (const lane of this.lanes) {
      // A row takes space only if the window shows part of it, or did so during the current drag.
      const isShown = (row) => (this.isHeld && lane.shown?.includes(row))
        || row.periods.some((period) => this.isInView(period));
      lane.shown = lane.rows.filter(isShown);
      lane.shown.forEach((row, i) => { row.top = top + LANE_PADDING + i * BAR_ROW; });
      lane.top = top;
      lane.height = Math.max(1, lane.shown.length) * BAR_ROW + TICK_ROW + 2 * LANE_PADDING;
      top += lane.height;
    }
    this.serversTop = top;
    this.servers.forEach((server, i) => { server.top = top + LANE_PADDING + i * BAR_ROW; });
    this.height = top + LANE_PADDING + this.servers.length * BAR_ROW + 20;
  }

  isInView({ since, until }) { return since <= this.view.to && until >= this.view.from; }

  /** Returns the topmost item at a point, or `null`. An item has a description in `says`. */
  itemAt(x, y) {
    const isHit = (mark) => x >= mark.x - 2 && x <= mark.x + mark.width + 2
      && y >= mark.y && y <= mark.y + mark.height;
    return this.drawn.marks.findLast(isHit) ?? null;
  }

  // ---- drawing ----

  draw() {
    this.stack();
    const pen = this.pen = this.prepare(this.canvas, this.height);
    this.drawn = { marks: [], labels: [] };
    const times = [this.moment, this.run.violationAt].filter((at) => at !== null);
    this.lines = times.map((at) => this.x(at)).sort((a, b) => a - b);
    pen.fillStyle = this.colours.line;
    for (const top of [...this.lanes.map((lane) => lane.top), this.serversTop]) {
      pen.fillRect(0, top, this.width, 1);
    }
    pen.save();
    pen.beginPath();
    pen.rect(this.left, 0, this.width - this.left, this.height);
    pen.clip();
    this.drawRuler();
    this.drawOverlap();
    this.drawConnectors();
    this.drawFaults();
    for (const lane of this.lanes) {
      for (const row of lane.shown) {
        if (row.kind === "claims") this.drawClaims(lane.host, row);
        else if (row.kind === "sessions") this.drawSessions(lane.host, row);
        else if (row.kind === "links") this.drawLinks(lane.host, row);
        else this.drawOutages(lane.host, row);
      }
      this.drawLogLines(lane);
    }
    this.drawServers();
    this.drawViolation();
    this.drawMoment();
    pen.restore();
    pen.fillStyle = this.colours.soft;
    if (this.faultRows.length) pen.fillText("faults", 12, RULER + BAR / 2);
    for (const { name, top } of this.servers) pen.fillText(name, 12, top + BAR / 2);
    this.drawOverview();
    this.told.drawn();
  }

  /**
   * Calls `paint(period, x, width, room)` for the periods in the window, which must be sorted by
   * start. `room` is the distance to the next period. Skips a period that is within the last
   * painted pixel, unless the violation concerns it.
   */
  eachVisible(periods, paint) {
    const bars = [];
    let painted = -Infinity;
    for (const period of periods) {
      if (!this.isInView(period)) continue;
      const x = Math.max(this.left - 2, this.x(period.since));
      const end = Math.min(this.width, this.x(period.until));
      if (x > painted - 2 && end < painted + 1 && !period.isInViolation) continue;
      const width = Math.max(1.5, end - x);
      painted = x + width;
      bars.push([period, x, width]);
    }
    bars.forEach(([period, x, width], i) => (
      paint(period, x, width, (bars[i + 1]?.[1] ?? this.width) - x)));
  }

  /** Fills a rectangle with a color of the palette, at an opacity from 0 to 1. */
  tint(colour, opacity, x, y, width, height) {
    const { pen } = this;
    pen.fillStyle = this.colours[colour];
    pen.globalAlpha = opacity;
    pen.fillRect(x, y, width, height);
    pen.globalAlpha = 1;
  }

  /** Paints an opaque bar with a solid left edge. */
  bar(colour, strength, x, y, width) {
    this.tint("sheet", 1, x, y, width, BAR);
    this.tint(colour, strength, x, y, width, BAR);
    this.tint(colour, 1, x, y, Math.min(2, width), BAR);
  }

  /** Writes the first of `texts` that fits into the bar at `x` and `y`. */
  barLabel(texts, x, y, width, colour = "ink") {
    if (width < 20) return;
    const left = Math.max(x, this.left) + 6, room = Math.min(x + width, this.width) - left - 2;
    const shown = texts.map((text) => plain(text, 120));
    this.textThatFits(shown, left, y + BAR / 2 + 0.5, room, this.colours[colour]);
  }

  /** Registers an area for the pointer. A click on it selects `line` of the log, if given. */
  mark(x, y, width, height, says, line) {
    this.drawn.marks.push({ x, y, width, height, says, line });
  }

  cross(x, y) {
    const { pen } = this;
    pen.strokeStyle = this.colours.bad;
    pen.lineWidth = 2;
    pen.beginPath();
    for (const side of [-4, 4]) {
      pen.moveTo(x - side, y - 4);
      pen.lineTo(x + side, y + 4);
    }
    pen.stroke();
  }

  /** Shades the period in which the violation's claims overlap, in their holders' lanes. */
  drawOverlap() {
    const { overlap } = this.hosts.focus;
    this.eachVisible(overlap ? [overlap] : [], (_, x, width) => {
      for (const { host, top, height } of this.lanes) {
        if (host.isInvolved) this.tint("bad", 0.12, x, top, width, height);
      }
    });
  }

  /** Draws a line from a host to a server or another host wherever a connection to it opens. */
  drawConnectors() {
    const { pen, view } = this;
    const lanes = new Map(this.lanes.map((lane) => [lane.host.name, lane]));
    const toServer = ({ state, server }) => (
      state === "connected" ? this.servers[server - 1].top - 1 : undefined);
    const toHost = ({ peer, end }, top) => {
      const lane = end === "refused" ? undefined : lanes.get(peer);
      // End just inside the edge of the peer's lane that faces the connection's bar.
      return lane && (lane.top > top ? lane.top + 3 : lane.top + lane.height - 3);
    };
    for (const [kind, endOf] of [["sessions", toServer], ["links", toHost]]) {
      const rows = this.lanes.flatMap(({ shown }) => shown).filter((row) => row.kind === kind);
      const connectors = rows.flatMap(({ periods, top }) => periods
        .filter(({ since }) => since >= view.from && since <= view.to)
        .map((period) => ({ x: this.x(period.since), top, end: endOf(period, top) }))
        .filter(({ end }) => end !== undefined));
      if (connectors.length > CONNECTORS_MAX) continue;
      for (const { x, top, end } of connectors) {
        this.tint("accent", 0.4, x, Math.min(top, end), 1, Math.abs(end - top));
        pen.beginPath();
        pen.arc(x + 0.5, end, 2.5, 0, 2 * Math.PI);
        pen.fill();
      }
    }
  }

  drawFaults() {
    this.faultRows.forEach(({ faults }, row) => {
      const y = RULER + row * BAR_ROW;
      this.eachVisible(faults, (fault, x, width, room) => {
        this.bar("doubt", 0.22, x, y, width);
        // The description may extend past the bar, up to the row's next fault or a vertical line.
        // Beyond that line, it would seem to describe a later time.
        const laterLines = this.lines.filter((line) => line > x + Math.max(width, 12));
        const end = Math.min(x + room, ...laterLines);
        const left = Math.max(x, this.left) + 6, middle = y + BAR / 2 + 0.5;
        if (room > 20) this.text(fault.what, left, middle, end - left - 4, this.colours.ink);
        const says = `${fault.label}: ${fault.what}, ${during(fault.since, fault.until)}`;
        this.mark(x, y, Math.max(width, Math.min(room, fault.what.length * 6)), BAR, says);
      });
    });
  }

  /** Draws a row of cuts or of downtime. */
  drawOutages({ name }, { kind, periods, top: y }) {
    this.eachVisible(periods, (period, x, width, room) => {
      const texts = kind === "cuts" ? [Hosts.describeCut(period), "cut off"] : ["down"];
      this.bar(kind === "cuts" ? "doubt" : "faint", 0.22, x, y, width);
      this.barLabel(texts, x, y, Math.min(width, room));
      this.mark(x, y, width, BAR, `${name} is ${texts[0]}, ${during(period.since, period.until)}`);
    });
  }

  drawClaims({ name }, { periods, top: y }) {
    this.eachVisible(periods, (claim, x, width, room) => {
      const { object, isInViolation, is_open_lease: isOpenLease } = claim;
      this.bar(isInViolation ? "bad" : "good", isOpenLease ? 0.2 : 1, x, y, width);
      const texts = isOpenLease ? [`leases "${object}", expiry not recorded`, "lease"]
        : [`holds "${object}"`, object];
      this.barLabel(texts, x, y, Math.min(width, room), isOpenLease ? "ink" : "paper");
      this.mark(x, y, width, BAR, `${name} ${this.hosts.describeClaim(claim)}`);
    });
  }

  drawSessions({ name }, { periods, expiries, top: y }) {
    const labels = [];
    this.eachVisible(periods, (period, x, width) => {
      const { state, since, until, session } = period, texts = Hosts.describePeriod(period);
      if (state === "connected") this.bar("accent", 0.2, x, y, width);
      else this.tint(state === "unaware" ? "bad" : "faint", 1, x, y + BAR - 2, width, 2);
      const says = `${name} is ${texts[0]}, ${during(since, until)} (session ${session.id})`;
      this.mark(x, y, width, BAR, says);
      labels.push({ texts, x, width, state });
    });
    // An expiry gets its label first, because it matters more than the periods around it.
    this.eachVisible(expiries, ({ id, since }, x) => {
      this.cross(x, y + BAR / 2);
      this.mark(x - 5, y, 10, BAR, `session ${id} of ${name} expires at ${seconds(since)}`);
      this.expiryLabel(x, y + BAR / 2 + 0.5, labels);
    });
    for (const { texts, x, width, state } of labels) {
      const indent = state === "unaware" ? 4 : 0; // after the expiry's cross
      this.barLabel(texts, x + indent, y, width - indent, state === "connected" ? "ink" : "soft");
    }
  }

  /** Draws a row of connections to other hosts. A reset or a timeout ends its bar with a cross. */
  drawLinks({ name }, { periods, top: y }) {
    const crosses = [];
    this.eachVisible(periods, (link, x, width, room) => {
      const { since, until, count, end } = link, [state, ...labels] = Hosts.describeLink(link);
      const isRefused = end === "refused";
      if (isRefused) this.tint("bad", 1, x, y + BAR - 2, Math.max(3, width), 2);
      else this.bar("accent", 0.2, x, y, width);
      this.barLabel(labels, x, y, Math.min(width - 4, room), isRefused ? "soft" : "ink");
      if (["reset", "timed-out"].includes(end)) crosses.push(this.x(until));
      const times = count > 1 && `${count} ${isRefused ? "attempts" : "connections"}`;
      const parts = [`${name} is ${state}`, during(since, until), times, LINK_ENDS[end]];
      this.mark(x, y, width, BAR, parts.filter(Boolean).join(", "));
    });
    for (const x of crosses) this.cross(x, y + BAR / 2);
  }

  /** Labels the expiry at `x`, on the side where it covers none of the row's connected `bars`. */
  expiryLabel(x, y, bars) {
    for (const text of ["session expired", "expired"]) {
      const { width } = this.pen.measureText(text);
      const covers = (left) => bars.some((bar) => (
        bar.state === "connected" && bar.x < left + width && bar.x + bar.width > left));
      const write = (left) => !covers(left) && this.label(text, left, y, this.colours.bad);
      if ([x - 9 - width, x + 9].some(write)) return;
    }
  }

  /** Draws a tick for each line of the host's log, and a cross for each failure of its program. */
  drawLogLines({ host, top, height }) {
    const { view } = this, y = top + height - LANE_PADDING - TICK_ROW + 2;
    const colours = { stdout: "accent", stderr: "faint", events: "ink" };
    const painted = {};
    for (const line of host.lines) {
      if (line.at < view.from || line.at > view.to) continue;
      const x = Math.round(this.x(line.at)), kind = line.isFailure ? "failure" : line.category;
      if (x < painted[kind] + 3) continue;
      painted[kind] = x;
      if (line.isFailure) this.cross(x, y + 4);
      else if (kind === "events") this.tint(colours[kind], 1, x - 1, y + 7, 3, 3);
      else this.tint(colours[kind], 1, x, y, 1.5, kind === "stdout" ? 10 : 6);
      this.mark(x, y, 2, TICK_ROW, `${line.who}: ${line.text}`, line);
    }
  }

  drawServers() {
    for (const { name, periods, top } of this.servers) {
      this.eachVisible(periods, ({ state, since, until }, x, width) => {
        if (state === "up") this.tint("faint", 0.6, x, top + BAR / 2 - 1, width, 2);
        else {
          const colour = { leader: "violet", paused: "doubt", down: "faint" }[state];
          this.bar(colour, 0.22, x, top, width);
          this.barLabel([state === "leader" ? "ZooKeeper leader" : state, state], x, top, width);
        }
        const is = state === "leader" ? "is ZooKeeper's leader" : `is ${state}`;
        this.mark(x, top, width, BAR, `${name} ${is}, ${during(since, until)}`);
      });
    }
  }

  /** Draws the claims and their overlap into the strip of the whole run. `x` places a time. */
  drawSummary(pen, x) {
    const { overlap } = this.hosts.focus;
    const columns = new Set();
    pen.fillStyle = this.colours.good;
    for (const { since, until } of this.summaryClaims) {
      const left = Math.round(x(since)), width = Math.max(1, Math.round(x(until)) - left);
      if (width < 3 && columns.has(left)) continue;
      columns.add(left);
      pen.fillRect(left, 15, width, 10);
    }
    if (!overlap) return;
    const { since, until } = overlap;
    pen.fillStyle = this.colours.bad;
    pen.fillRect(x(since), 15, x(until) - x(since), 10);
  }

  get faultColour() { return this.colours.doubt; }
}

/** Returns the legend's entries for the signs that the run has, as [sample, description]. */
function hostLegend({ run, list, focus, lines }) {
  const has = (key) => list.some((host) => host[key].length);
  const sessions = list.flatMap((host) => host.sessions);
  const ends = new Set(list.flatMap((host) => host.links).map(({ end }) => end));
  const logs = (category) => lines.some((line) => line.host && line.category === category);
  const hasCrosses = sessions.some(({ expired }) => expired !== null)
    || lines.some(({ isFailure }) => isFailure) || ends.has("reset") || ends.has("timed-out");
  return [
    has("claims") && [{ look: "claim" }, "claim"],
    focus.claims.length && [{ look: "claim violating" }, "claim at the violation"],
    focus.overlap && [{ look: "overlap" }, "overlap"],
    sessions.length && [{ look: "session" }, "connected session"],
    sessions.length && [{ look: "disconnected" }, "disconnected session"],
    has("links") && [{ look: "sign link", sign: "→" }, "connection to a host"],
    ends.has("refused") && [{ look: "link-refused" }, "refused connection"],
    hasCrosses && [{ look: "sign", sign: "×" }, "expiry, broken connection or program failure"],
    run.faults.length && [{ look: "host-fault" }, "fault"],
    logs("stdout") && [{ look: "tick" }, "stdout"],
    logs("stderr") && [{ look: "tick stderr" }, "stderr"],
    [{ look: "tick event" }, "event"],
    run.violationAt !== null && [{ look: "violation" }, "violation"],
    [{ look: "moment" }, "selected time"],
  ].filter(Boolean);
}
