// The space-time diagram: lanes from top to bottom, time from left to right. It draws what the window shows and no more; where
// several things share a pixel, one of them stands for all. What it shows can be read in words beside and below it.

const LEFT = 76; // the lanes' names
const FAULT_ROW = 17;
const PHASE_ROW = 19;
const SERVER_ROW = 54;
const FAULT_ROWS = 7;
const FAR = 8; // from the name of a message to the next arrow that is not its own

class Diagram extends TimeCanvas {
  /** `told.chosen(what)` and `told.moved()` say what the reader did. */
  constructor(run, speech, canvas, overview, told) {
    super(run, canvas, overview, told, LEFT);
    this.speech = speech;
    this.chosen = null;
    this.path = []; // messages that led to what is chosen
    this.link = [0, 0];
    this.kind = -1; // the only kind of messages that is shown
    this.shown = FAMILIES.map((family) => family.shown);
    this.family = run.words.map(familyOf);
    this.drawn = { messages: [], marks: [], labels: [] };
    this.arrange();
  }

  // ---- what stands where ----

  arrange() {
    const { run } = this;
    // Faults that overlap stand below one another; where there are very many, in the row that is free soonest.
    const free = new Array(FAULT_ROWS).fill(0);
    for (const fault of run.faults) {
      const row = free.findIndex((until) => until <= fault.since);
      fault.row = row < 0 ? free.indexOf(Math.min(...free)) : row;
      free[fault.row] = Math.max(fault.until, fault.since + run.end / 14);
    }
    this.faultsTop = RULER + (run.servers ? PHASE_ROW : 0);
    this.rows = [null];
    for (let lane = 1; lane <= run.lanes; lane++) this.rows.push({ height: lane <= run.servers ? SERVER_ROW : run.clients > 16 ? 22 : 30 });
    this.stack();
    // Operations of a client that overlap, likewise.
    const { operations } = run;
    const busy = this.rows.map(() => [0, 0, 0]);
    operations.row = Uint8Array.from(operations.at, (since, i) => {
      const rows = busy[operations.client[i]];
      const row = Math.max(0, rows.findIndex((until) => until <= since));
      rows[row] = operations.until[i];
      return row;
    });
    this.bands = this.partitions();
  }

  /** Puts the lanes below the faults that the window shows: of a long run most rows of faults are empty at any time. */
  stack() {
    const { run } = this;
    const rows = [...new Set(run.faults.filter((fault) => this.isInView(fault)).map(({ row }) => row))].sort((a, b) => a - b);
    for (const fault of run.faults) fault.level = rows.indexOf(fault.row);
    // Nothing moves up under a hand that drags.
    this.levels = Math.max(rows.length, this.isHeld ? this.levels : Math.min(1, run.faults.length));
    let top = this.faultsTop + this.levels * FAULT_ROW + 8;
    this.rows.forEach((row, lane) => {
      if (!row) return;
      if (lane === run.servers + 1 || lane === run.servers + run.clients + 1) top += 10;
      Object.assign(row, { top, middle: top + row.height / 2 });
      top += row.height;
    });
    this.height = top + 8;
  }

  /** Whether a fault begins or lasts in the window, or has just struck, so that its words reach into it. */
  isInView({ since, until }) {
    const { from, to } = this.view;
    return since <= to && (since === until ? since >= from - ((to - from) * 200) / this.room : until >= from);
  }

  /** Cuts that begin and end together are one band; shaded are those who cannot reach the larger part. */
  partitions() {
    const together = new Map();
    for (const cut of this.run.cuts) {
      const key = `${cut.since} ${cut.until}`;
      const band = together.get(key) ?? { since: cut.since, until: cut.until, reach: new Map() };
      band.reach.set(cut.from, [...(band.reach.get(cut.from) ?? []), cut.to]);
      together.set(key, band);
    }
    return [...together.values()].map(({ since, until, reach }) => {
      const groups = new Map();
      for (const [from, to] of reach) {
        const key = to.sort((a, b) => a - b).join(" ");
        groups.set(key, [...(groups.get(key) ?? []), from]);
      }
      const sides = [...groups.values()].sort((a, b) => b.length - a.length);
      const largest = sides.length > 1 && sides[0].length > sides[1].length ? 1 : 0;
      return { since, until, lanes: sides.slice(largest).flat(), sides };
    });
  }

  // ---- drawing ----

  draw() {
    this.measure(this.canvas);
    this.stack();
    const pen = this.pen = this.prepare(this.canvas, this.height);
    this.drawn = { messages: [], marks: [], labels: [] };
    const { violationAt } = this.run;
    this.lines = [this.moment, ...(violationAt === null ? [] : [violationAt])].map((at) => this.x(at)).sort((a, b) => a - b);
    pen.save();
    pen.beginPath();
    pen.rect(LEFT, 0, this.width - LEFT, this.height);
    pen.clip();
    this.selectMessages();
    this.placeNumbers();
    this.drawRuler();
    this.drawPhases();
    this.drawCuts();
    this.drawServers();
    this.drawHolds();
    this.drawOperations();
    this.drawOutputs();
    this.drawMessages();
    this.drawFaults();
    this.drawLives();
    this.drawPath();
    this.drawMoments();
    this.drawNames();
    pen.restore();
    pen.fillStyle = this.colours.soft;
    if (this.run.servers) pen.fillText("ZAB phase", 12, RULER + PHASE_ROW / 2 - 3);
    if (this.run.faults.length) pen.fillText("faults", 12, this.faultsTop + FAULT_ROW / 2);
    this.drawOverview();
    this.told.drawn?.();
  }

  /** What the ensemble does in ZAB. Phases too short for their names share what room they have, in their order. */
  drawPhases() {
    const { run, pen, colours, view } = this;
    const y = RULER - 2;
    let names = [], from = 0;
    const told = (to) => {
      this.textThatFits([names.join(" → "), ...names.slice(0, 1)], from + 5, y + PHASE_ROW / 2 - 1, to - from - 8, colours.soft);
      names = [];
    };
    for (const phase of run.phases) {
      if (phase.since > view.to || phase.until < view.from) continue;
      const x = Math.max(LEFT, this.x(phase.since)), end = Math.min(this.width, this.x(phase.until));
      const isServing = phase.name === "broadcast";
      pen.fillStyle = isServing ? colours[epochColour(phase.epoch)] : colours.faint;
      pen.globalAlpha = isServing ? 0.2 : 0.35;
      pen.fillRect(x, y, Math.max(1, end - x), PHASE_ROW - 4);
      pen.globalAlpha = 1;
      pen.fillRect(x, y, 1, PHASE_ROW - 4);
      if (!names.length) from = x;
      if (isServing && names.length) {
        told(x);
        from = x;
      }
      if (isServing) this.textThatFits([`broadcast, epoch ${phase.epoch}`, "broadcast"], x + 5, y + PHASE_ROW / 2 - 1, end - x - 8, colours.soft);
      else names.push(phase.name);
      this.drawn.marks.push({ x, width: Math.max(3, end - x), y, height: PHASE_ROW - 4, what: { kind: "phase", i: run.phases.indexOf(phase) } });
    }
    told(this.width);
  }

  drawCuts() {
    const { pen, colours, view } = this;
    for (const band of this.bands) {
      if (band.since > view.to || band.until < view.from) continue;
      const x = this.x(band.since), width = Math.max(1.5, this.x(band.until) - x);
      pen.fillStyle = colours.bad;
      for (const lane of band.lanes) {
        const row = this.rows[lane];
        pen.globalAlpha = 0.1;
        pen.fillRect(x, row.top, width, row.height);
      }
      pen.globalAlpha = 0.45;
      for (const lane of band.lanes) {
        const row = this.rows[lane];
        pen.fillRect(x, row.top, 1, row.height);
        pen.fillRect(x + width - 1, row.top, 1, row.height);
      }
      pen.globalAlpha = 1;
    }
  }

  drawServers() {
    const { run, pen, colours, view } = this;
    for (let server = 1; server <= run.servers; server++) {
      const { middle } = this.rows[server];
      const { at, list } = run.roles[server];
      for (let i = Math.max(0, lastUpTo(at, view.from)); i < list.length && at[i] <= view.to; i++) {
        const role = list[i];
        const until = Math.min(at[i + 1] ?? run.end, run.deathAfter(server, role.at));
        const x = Math.max(LEFT - 2, this.x(role.at)), width = Math.min(this.width, this.x(until)) - x;
        if (width <= 0) continue;
        this.band(role, x, middle, width, run.lifeAt(server, this.time(x + 6)) === 1);
      }
    }
  }

  /** What a server was for a while. Where it begins paused, stripes cover what would stand on it. */
  band(role, x, middle, width, isPaused) {
    const { pen, colours } = this;
    const colour = colours[epochColour(role.epoch)];
    const serves = role.phase === "broadcast";
    if (role.state === "looking") {
      pen.fillStyle = colours.faint;
      for (let dot = x - (x % 6); dot < x + width; dot += 6) if (dot >= x) pen.fillRect(dot, middle - 1, 3, 2);
      this.textThatFits([role.phase], x + 4, middle - 15, width - 8, colours.soft);
      return;
    }
    const height = role.state === "leading" ? 18 : role.state === "following" ? 8 : 5;
    pen.fillStyle = colour;
    pen.globalAlpha = role.state === "leading" ? 1 : 0.5;
    if (serves || (role.state === "leading" && role.established)) {
      pen.fillRect(x, middle - height / 2, Math.max(width, 1), height);
    } else {
      // On the way there: bars with gaps.
      for (let bar = x; bar < x + width; bar += 7) pen.fillRect(bar, middle - height / 2, Math.min(4, x + width - bar), height);
    }
    pen.globalAlpha = 1;
    if (role.state === "leading") {
      if (role.established && isPaused) return;
      if (role.established) this.textThatFits([`leads epoch ${role.epoch}`, "leads"], x + 6, middle + 0.5, width - 12, colours.paper);
      else this.textThatFits([role.phase], x + 2, middle - 17, width - 4, colours.soft);
    } else if (!serves) this.textThatFits([role.phase], x + 2, middle - 15, width - 4, colours.soft);
  }

  drawLives() {
    const { run, pen, colours, view } = this;
    run.lives.forEach(({ at, list }, lane) => {
      const row = this.rows[lane];
      for (let i = Math.max(0, lastUpTo(at, view.from)); i < list.length && at[i] <= view.to; i++) {
        const { state } = list[i];
        const x = this.x(at[i]), end = this.x(at[i + 1] ?? run.end);
        if (state === 1) {
          // Stripes let through what stands below; where nothing does, they are seen themselves.
          for (let bar = Math.max(x, LEFT); bar < Math.min(end, this.width); bar += 5) {
            pen.fillStyle = colours.sheet;
            pen.fillRect(bar, row.middle - 9, 3, 18);
            pen.fillStyle = colours.faint;
            pen.globalAlpha = 0.35;
            pen.fillRect(bar + 3, row.middle - 9, 2, 18);
            pen.globalAlpha = 1;
          }
          this.text("paused", Math.max(x, LEFT) + 4, row.middle + Math.min(17, row.height / 2 - 9), end - x, colours.soft, { isOutlined: true });
        } else if (state === 2) {
          pen.strokeStyle = colours.bad;
          pen.lineWidth = 2;
          pen.beginPath();
          pen.moveTo(x - 4, row.middle - 4); pen.lineTo(x + 4, row.middle + 4);
          pen.moveTo(x + 4, row.middle - 4); pen.lineTo(x - 4, row.middle + 4);
          pen.stroke();
          this.text("down", Math.max(x, LEFT - 5) + 9, row.middle, end - Math.max(x, LEFT) - 10, colours.bad);
        }
      }
    });
    // Disks that failed, and clocks that jumped.
    for (let i = 0; i < run.disk.since.length; i++) {
      if (run.disk.failed[i]) this.sign("◆", run.disk.since[i] + Math.max(0, run.disk.took[i]), run.disk.server[i]);
    }
    for (const fault of run.faults) {
      const sign = { "clock-jump": "◷", "clock-drift": "◷", "fsync-error": "◆", "disk-error-once": "◆", "disk-full": "◆", wipe: "◆", "bit-rot": "◆", "bad-read": "◆", "slow-disk": "◇" }[fault.kind];
      if (sign) for (const lane of fault.lanes) this.sign(sign, fault.since, lane);
    }
  }

  sign(sign, at, lane) {
    if (at < this.view.from || at > this.view.to || !this.rows[lane]) return;
    const { pen, colours } = this;
    pen.save();
    pen.font = "15px system-ui, 'DejaVu Sans', sans-serif";
    // Of several at one place the first stands for all.
    this.label(sign, Math.max(LEFT, this.x(at) - pen.measureText(sign).width / 2), this.rows[lane].middle + 18, colours.bad, { isOutlined: true, isSign: true });
    pen.restore();
  }

  drawHolds() {
    const { run, pen, colours, view } = this;
    for (const hold of run.holds) {
      if (hold.since > view.to || hold.until < view.from) continue;
      const row = this.rows[hold.lane];
      const x = this.x(hold.since), width = Math.max(1, this.x(hold.until) - x);
      const colour = hold.term ? colours.violet : colours.good;
      pen.fillStyle = colour;
      pen.globalAlpha = 0.22;
      pen.fillRect(x, row.top + 2, width, row.height - 4);
      pen.globalAlpha = 1;
      pen.fillRect(x, row.top + 2, width, 2);
      if (hold.lost) {
        pen.fillStyle = colours.bad;
        pen.fillRect(x + width - 1.5, row.top + 2, 2, row.height - 4);
      }
    }
  }

  /** Whether messages of this kind and way are shown. */
  isShown(i) {
    const { kind, from, to } = this.run.messages;
    const [a, b] = this.link;
    const isOfKind = this.kind < 0 ? this.shown[this.family[kind[i]]] : kind[i] === this.kind;
    return isOfKind && (!a || ((from[i] === a && (!b || to[i] === b)) || (to[i] === a && (!b || from[i] === b))));
  }

  /** Which messages are drawn, and where their arrows run: texts give way to them. */
  selectMessages() {
    const { run, view, rows } = this;
    const { messages } = run;
    let count = 0;
    messages.spans.within(view.from, view.to, (i) => { if (this.isShown(i)) count++; });
    const gap = count < 1500 ? 0 : count < 6000 ? 1.5 : count < 30000 ? 3 : 5;
    const lanes = rows.length;
    const last = new Float64Array(lanes * lanes * FAMILIES.length).fill(-1e9);
    const lines = FAMILIES.map(() => []);
    messages.spans.within(view.from, view.to, (i) => {
      if (!this.isShown(i)) return;
      const family = this.family[messages.kind[i]];
      const key = (messages.from[i] * lanes + messages.to[i]) * FAMILIES.length + family;
      const x = this.x(messages.at[i]);
      if (x - last[key] < gap) return;
      last[key] = x;
      lines[family].push(i);
    });
    const drawn = lines.reduce((sum, list) => sum + list.length, 0);
    const isSparse = drawn < 400 && view.to - view.from < 2e6;
    Object.assign(this.drawn, { isSparse, messages: lines.flat(), count, lines });
    this.arrows = [...this.drawn.messages, ...this.path].map((i) => this.way(i));
  }

  drawMessages() {
    const { pen, colours } = this;
    const { messages } = this.run, { isSparse, lines } = this.drawn, drawn = this.drawn.messages.length;
    lines.forEach((list, family) => {
      pen.strokeStyle = pen.fillStyle = colours[FAMILIES[family].colour];
      pen.globalAlpha = isSparse ? 0.85 : drawn < 800 ? 0.4 : 0.22;
      pen.lineWidth = isSparse ? 1.3 : 1;
      pen.beginPath();
      for (const i of list) if (!messages.lost[i]) this.arrow(i, isSparse);
      pen.stroke();
    });
    pen.globalAlpha = isSparse ? 1 : 0.5;
    pen.strokeStyle = colours.bad;
    pen.beginPath();
    for (const list of lines) for (const i of list) if (messages.lost[i]) this.lostArrow(i);
    pen.stroke();
    pen.globalAlpha = 1;
  }

  way(i) { return this.run.messages.lost[i] ? this.lostEnds(i) : this.ends(i); }

  /** Where a message leaves and arrives: at the edges of the lanes' bands. */
  ends(i) {
    const { messages } = this.run;
    const from = this.rows[messages.from[i]], to = this.rows[messages.to[i]];
    const down = to.middle > from.middle ? 1 : -1;
    return [this.x(messages.at[i]), from.middle + down * 9, this.x(messages.until[i]), to.middle - down * 9];
  }

  arrow(i, withHead) {
    const [x1, y1, x2, y2] = this.ends(i);
    const { pen } = this;
    pen.moveTo(x1, y1);
    pen.lineTo(x2, y2);
    if (!withHead) return;
    const angle = Math.atan2(y2 - y1, x2 - x1);
    for (const side of [-0.42, 0.42]) {
      pen.moveTo(x2, y2);
      pen.lineTo(x2 - 7 * Math.cos(angle + side), y2 - 7 * Math.sin(angle + side));
    }
  }

  /** The names of messages, where there is room: beside the arrow, on either side. A click shows the others. */
  drawNames() {
    if (!this.drawn.isSparse) return;
    const { run, colours } = this;
    const { messages, words } = run;
    // Three lines of text fit between the bands of two servers, and two before the first client.
    const clients = this.rows[run.servers + 1]?.top ?? this.height;
    const levels = this.rows.slice(1, run.servers + 1).flatMap(({ middle }) => [15, 27, 39].map((below) => middle + below)).filter((y) => y < clients);
    for (const i of this.drawn.messages.toSorted((a, b) => a - b)) {
      const [x1, y1, x2, y2] = this.way(i);
      const name = words[messages.kind[i]] + (messages.zxid[i] > 0 ? ` ${zxid(messages.zxid[i])}` : "");
      const width = this.pen.measureText(name).width;
      const colour = messages.lost[i] ? colours.bad : colours[FAMILIES[this.family[messages.kind[i]]].colour];
      // The flatter an arrow is, the farther from its middle it leaves a line free.
      const gap = BARB + 2 + HALF_LINE * Math.abs((x2 - x1) / (y2 - y1));
      const own = levels.filter((y) => y > Math.min(y1, y2) && y < Math.max(y1, y2) + 2).sort((a, b) => Math.abs(a - y1) - Math.abs(b - y1));
      const places = [gap, -width - gap].flatMap((beside) => own.map((y) => [x1 + ((x2 - x1) * (y - y1)) / (y2 - y1) + beside, y]))
        // What is as near to another arrow would seem to be its name.
        .filter(([x, y], i) => !this.isCrossed(i < own.length ? x : x - FAR, y, width + FAR));
      // Of a bundle of the same messages one has its name.
      const isNamed = (x, y) => this.drawn.labels.some((label) => label.text === name && Math.abs(label.x - x) < 12 && Math.abs(label.y - y) < 30);
      places.some(([x, y]) => isNamed(x, y) || this.label(name, x, y, colour));
    }
  }

  /** Where the stub of a message that never arrived begins and ends. */
  lostEnds(i) {
    const { messages } = this.run;
    const from = this.rows[messages.from[i]], to = this.rows[messages.to[i]];
    const down = to.middle > from.middle ? 1 : -1;
    const x = this.x(messages.at[i]), y = from.middle + down * 9;
    return [x, y, x + 3, y + down * 17];
  }

  /** What never arrived ends in a cross on its way. */
  lostArrow(i) {
    const [x, y, , tip] = this.lostEnds(i);
    const { pen } = this, end = tip - 3 * Math.sign(tip - y);
    pen.moveTo(x, y); pen.lineTo(x + 3, end);
    pen.moveTo(x, end - 3); pen.lineTo(x + 6, end + 3);
    pen.moveTo(x + 6, end - 3); pen.lineTo(x, end + 3);
  }

  /** Where an operation's bar stands. */
  operationBox(i) {
    const { operations } = this.run;
    const row = this.rows[operations.client[i]];
    const height = row.height > 24 ? 5 : 4;
    const x = this.x(operations.at[i]);
    return { x, width: Math.max(1.5, this.x(operations.until[i]) - x), y: row.top + 6 + operations.row[i] * (height + 2), height };
  }

  drawOperations() {
    const { run, pen, colours, view } = this;
    const { operations } = run;
    const last = new Map();
    operations.spans.within(view.from, view.to, (i) => {
      const { x, y, width, height } = this.operationBox(i);
      const outcome = operations.outcome[i], key = operations.client[i] * 4 + operations.row[i];
      if (outcome < 2) {
        if (x + width - (last.get(key) ?? -1e9) < 1) return;
        last.set(key, x + width);
        pen.fillStyle = pen.strokeStyle = operations.update[i] ? colours.accent : colours.faint;
        pen.lineWidth = 1;
        if (outcome === 0) pen.fillRect(x, y, width, height);
        else pen.strokeRect(x + 0.5, y + 0.5, Math.max(1, width - 1), height - 1);
        return;
      }
      // It may take effect at any time from now on, or never: a bar without an end.
      pen.fillStyle = colours.doubt;
      pen.globalAlpha = 0.6;
      pen.fillRect(x, y, width, height);
      for (let dash = 0; dash < 6; dash++) {
        pen.globalAlpha = 0.5 - dash * 0.08;
        pen.fillRect(x + width + 3 + dash * 6, y, 3, height);
      }
      pen.globalAlpha = 1;
    });
  }

  /** What programs print, as far as there is room before the next line. */
  drawOutputs() {
    const { run, pen, colours, view } = this;
    const next = new Map();
    for (let i = run.outputs.length - 1; i >= 0; i--) {
      const { at, lane, text, kind } = run.outputs[i];
      const x = this.x(at), end = next.get(lane) ?? this.width;
      if (at > view.to || end - x < 1) continue;
      next.set(lane, x);
      if (end < LEFT) continue;
      const { middle } = this.rows[lane];
      pen.fillStyle = colours[OUTPUT_COLOURS[kind]];
      pen.fillRect(x, middle - 7, 2, 14);
      const left = Math.max(x, LEFT) + 6;
      this.text(printed(text), left, middle, end - left - 2, colours.ink);
      this.drawn.marks.push({ x, width: end - x - 3, y: middle - 9, height: 18, what: { kind: "lane", i: lane, at, says: text } });
    }
  }

  drawFaults() {
    const { run, pen, colours } = this;
    run.faults.forEach((fault, i) => {
      const next = run.faults.slice(i + 1).find((other) => other.row === fault.row);
      const x = this.x(fault.since), end = this.x(fault.until);
      const room = (next ? this.x(next.since) : this.width) - Math.max(x, LEFT) - 8;
      if (!this.isInView(fault)) return;
      const y = this.faultsTop + fault.level * FAULT_ROW;
      pen.fillStyle = colours.bad;
      pen.globalAlpha = 0.16;
      pen.fillRect(x, y + 1, Math.max(2, end - x), FAULT_ROW - 3);
      pen.globalAlpha = 1;
      pen.fillRect(x, y + 1, 2, FAULT_ROW - 3);
      // Whole, or the word that says what kind it is: a click tells all.
      const left = Math.max(x, LEFT) + 6;
      this.textThatFits([fault.what, fault.kind.replaceAll("-", " ")], left, y + FAULT_ROW / 2, Math.min(room, this.width - left - 2), colours.ink);
      this.drawn.marks.push({ x, width: Math.max(6, Math.min(room, Math.max(end - x, fault.what.length * 6))), y, height: FAULT_ROW, what: { kind: "fault", i } });
    });
    if (run.faults.length && !this.drawn.marks.some(({ what }) => what.kind === "fault")) this.text("no active faults in this range", LEFT + 6, this.faultsTop + FAULT_ROW / 2, 300, colours.faint);
  }

  /** The messages that led to what is chosen. */
  drawPath() {
    const { run, pen, colours } = this;
    pen.strokeStyle = colours.ink;
    pen.lineWidth = 2;
    pen.beginPath();
    for (const i of this.path) if (!run.messages.lost[i]) this.arrow(i, true); else this.lostArrow(i);
    pen.stroke();
    if (this.chosen?.kind === "operation") this.frame(this.chosen.i, colours.ink);
  }

  frame(i, colour) {
    const { pen } = this;
    const { x, y, width, height } = this.operationBox(i);
    pen.strokeStyle = colour;
    pen.lineWidth = 2;
    pen.strokeRect(x - 3, y - 3, width + 6, height + 6);
  }

  /** Where the numbers of the evidence stand that the window shows: right of what each is about. All other texts give way. */
  placeNumbers() {
    this.drawn.numbers = [];
    this.run.exhibits.forEach((seen, i) => {
      const box = seen.operation === null ? { x: this.x(seen.at), width: 0, y: this.rows[seen.lane].top + 8 } : this.operationBox(seen.operation);
      if (box.x > this.width || box.x + box.width < LEFT) return;
      const y = box.y + 3, beside = Math.min(box.x + box.width + 11, this.width - 9);
      const places = [0, 17, -17, 34, -34].map((by) => beside + by).filter((x) => x >= LEFT + 9 && x <= this.width - 9);
      const x = places.find((x) => this.isFree(x - 8, y, 16)) ?? beside;
      this.drawn.labels.push({ x: x - 8, y, width: 16 });
      this.drawn.numbers.push({ x, y, text: String(i + 1), operation: seen.operation });
    });
  }

  /** The moment of the slider, the violation, and the numbers of its evidence. */
  drawMoments() {
    const { pen, colours } = this;
    this.drawViolation();
    for (const { x, y, text, operation } of this.drawn.numbers) {
      if (operation !== null) this.frame(operation, colours.bad);
      pen.fillStyle = colours.bad;
      pen.beginPath();
      pen.arc(x, y, 8, 0, 7);
      pen.fill();
      pen.fillStyle = colours.paper;
      pen.textAlign = "center";
      pen.fillText(text, x, y + 0.5);
      pen.textAlign = "start";
    }
    this.drawMoment();
  }

  /** The whole run in one line: who led, when something was broken, where the window is. */
  /** Draws the leaders' terms into the strip of the whole run. Their names avoid the vertical lines at `edges`. */
  drawSummary(pen, x, edges) {
    const { run, colours } = this;
    const terms = run.roles.flatMap(({ list }) => list.flatMap((role, i) => (role.established
      ? [{ ...role, until: Math.min(list[i + 1]?.at ?? run.end, run.deathAfter(role.lane, role.at)) }] : [])));
    // Who leads by a newer epoch covers who does not know of it.
    for (const { at, until, lane, epoch } of terms.sort((a, b) => a.epoch - b.epoch)) {
      pen.fillStyle = colours[epochColour(epoch)];
      pen.fillRect(x(at), 13, Math.max(1, x(until) - x(at)), 8);
      if (x(until) - x(at) <= 26) continue;
      const name = `s${lane}`, { width: room } = pen.measureText(name);
      let left = x(at) + 3;
      for (const edge of edges) if (edge > left - 3 && edge < left + room + 3) left = edge + 4;
      pen.fillStyle = colours.soft;
      if (left + room <= x(until)) pen.fillText(name, left, 28);
    }
  }
}
