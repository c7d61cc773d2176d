// Unpacks the run. What `columns.rs` wrote as differences becomes typed arrays that can be searched by time; nothing here knows
// how it is shown.

async function unpacked(id) {
  const packed = atob(document.getElementById(id).textContent.trim());
  const bytes = new Uint8Array(packed.length);
  for (let i = 0; i < packed.length; i++) bytes[i] = packed.charCodeAt(i);
  const stream = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("deflate"));
  return JSON.parse(await new Response(stream).text());
}

/** What the epochs in zxids are short of, so that a number can hold them. */
let skippedEpochs = 0;

/** Numbers from their differences. */
function summed(differences) {
  const list = new Float64Array(differences.length);
  let last = 0;
  for (let i = 0; i < list.length; i++) list[i] = last += differences[i];
  return list;
}

/** The last place in a sorted list with a value of at most `value`; -1 where there is none. */
function lastUpTo(list, value) {
  let low = 0, high = list.length;
  while (low < high) {
    const middle = (low + high) >> 1;
    if (list[middle] <= value) low = middle + 1; else high = middle;
  }
  return low - 1;
}

/** Spans in blocks of some hundred, each with the time that it covers: whoever looks at a window skips the rest. */
class Spans {
  static BLOCK = 256;
  constructor(since, until) {
    this.since = since;
    this.until = until;
    this.blocks = [];
    for (let first = 0; first < since.length; first += Spans.BLOCK) {
      const end = Math.min(first + Spans.BLOCK, since.length);
      let from = Infinity, to = -Infinity;
      for (let i = first; i < end; i++) {
        if (since[i] < from) from = since[i];
        if (until[i] > to) to = until[i];
      }
      this.blocks.push({ first, end, from, to });
    }
  }
  /** Calls `f` with the place of each span that touches the window. */
  within(from, to, f) {
    for (const block of this.blocks) {
      if (block.from > to || block.to < from) continue;
      for (let i = block.first; i < block.end; i++) {
        if (this.since[i] <= to && this.until[i] >= from) f(i);
      }
    }
  }
}

/** What an ensemble does in ZAB, from nothing to everything. */
const PHASES = ["unavailable", "no leader", "election", "discovery", "synchronization", "broadcast"];

/** The run as the page uses it. Lanes are numbers: 0 the world, then the servers from 1, then the clients, then users' programs. */
class Run {
  constructor(data) {
    const { run, promise, writes, minimal, picture, hosts } = data;
    Object.assign(this, run);
    this.readTimes();
    this.promise = promise;
    this.writes = writes;
    this.minimal = minimal;
    this.hosts = hosts; // the data of the host view, or null if the run has no programs
    this.end = Math.max(1, picture.end);
    this.servers = picture.servers;
    this.clients = picture.clients;
    this.programs = picture.programs.map(([name, clients]) => ({ name, clients }));
    this.lanes = this.servers + this.clients + this.programs.length;
    this.words = picture.words;
    skippedEpochs = picture.skipped_epochs;

    const steps = picture.steps;
    this.steps = { at: summed(steps.at), lane: steps.lane, kind: steps.kind, about: steps.about, cause: steps.cause };
    // Program output, starts and exits.
    const programLanes = new Map(this.programs.map(({ name }, i) => [name, this.servers + this.clients + i + 1]));
    this.outputs = this.timeline.flatMap(([at, who, topic, text, event]) => {
      const isShown = programLanes.has(who) && ["output", "error-output", "process"].includes(topic);
      const kind = event.type === "program-failed" ? "end" : topic === "error-output" ? "error" : "line";
      return isShown ? [{ at, lane: programLanes.get(who), text, kind }] : [];
    });

    const m = picture.messages;
    const at = summed(m.at), sent = summed(m.sent);
    const until = at.map((since, i) => (m.took[i] < 0 ? since : since + m.took[i]));
    const received = Int32Array.from(m.received, (ahead, i) => (m.took[i] < 0 ? -1 : Math.max(0, sent[i]) + ahead));
    this.messages = {
      at, sent, until, received, from: m.from, to: m.to, kind: m.kind, text: m.text, zxid: summed(m.zxid),
      lost: m.took.map((took) => took < 0), spans: new Spans(at, until), count: at.length,
    };

    const d = picture.disk;
    const since = summed(d.at);
    this.disk = { since, asked: summed(d.asked), server: d.server, kind: d.kind, file: d.file, took: d.took, failed: d.failed };

    const o = picture.operations;
    const asked = summed(o.at);
    const done = asked.map((since, i) => (o.took[i] < 0 ? this.end : since + o.took[i]));
    this.operations = {
      at: asked, until: done, client: o.client, outcome: o.outcome, text: o.text, answer: o.answer, path: o.path,
      session: o.session, update: o.update, zxid: summed(o.zxid), asked: o.asked, ended: o.ended,
      spans: new Spans(asked, done), count: asked.length,
    };

    // For each server the moments at which something changed, and what it had from then on.
    this.states = Array.from({ length: this.servers + 1 }, () => ({ at: [], values: [] }));
    const s = picture.states, when = summed(s.at);
    for (let i = 0; i < when.length; i++) {
      const of = this.states[s.server[i]];
      const before = of.values.at(-1) ?? [0, 0, 0, 0, 0, 0];
      of.at.push(when[i]);
      of.values.push(before.map((value, column) => value + s.values[column][i]));
    }
    this.roles = this.perLane(picture.roles.map(([at, lane, state, phase, epoch, leader, established]) => (
      { at, lane, state: this.words[state], phase: this.words[phase], epoch, leader, established })));
    this.lives = this.perLane(picture.lives.map(([at, lane, state]) => ({ at, lane, state })));
    this.faults = picture.faults.map(([since, until, label, kind, what, lanes]) => ({ since, until, label, kind, what, lanes }));
    this.cuts = picture.cuts.map(([since, until, from, to]) => ({ since, until, from, to }));
    this.holds = picture.holds.map(([since, until, lane, object, term, token, lost]) => (
      { since, until: until ?? this.deathAfter(lane, since), isToDeath: until === null, lane, object, term, token, lost }));
    this.holds.push(...this.claims());
    // Whose sessions servers ended, and when.
    this.expiries = this.timeline.flatMap(([at, , , , event]) => (
      event.type === "leader-expired-session" && event.owner && !event.superseded ? [{ at, who: event.owner }] : []));
    this.connections = picture.connections.map(([since, until, lane, server, session]) => (
      { since, until: until ?? this.end, lane, server, session }));
    this.contradiction = picture.contradiction ?? null;
    this.evidence = picture.evidence.map(([at, lane, operation, text]) => ({ at, lane, operation, text }));
    // What clients saw that cannot be; or, where servers contradict each other, the writes that it is about.
    this.exhibits = this.evidence.length ? this.evidence
      : picture.writes.map((i) => ({ at: this.operations.until[i], lane: this.operations.client[i], operation: i, text: "" }));
    this.znodes = picture.znodes.map(([path, owner, deleted, ...values]) => {
      const held = [];
      for (let i = 0; i < values.length; i += 2) held.push({ since: values[i], data: values[i + 1] });
      return { path, owner, deleted: deleted ?? Infinity, held };
    }).sort((a, b) => (a.path < b.path ? -1 : a.path > b.path ? 1 : a.held[0].since - b.held[0].since));
  }

  /** Sentences say `0.385s` in the texts of a run, and `0.385 s` on its page. What programs print stays as it is. */
  readTimes() {
    const spaced = (text) => text?.replace(/\b(\d+\.\d{3})s\b/g, "$1\u00a0s");
    const inLines = (lines) => lines.map(([at, who, topic, what, event]) => [at, who, topic, topic.endsWith("output") ? what : spaced(what), event]);
    [this.story, this.timeline] = [inLines(this.story), inLines(this.timeline)];
    [this.waits, this.missed] = [this.waits.map(spaced), this.missed.map(spaced)];
    this.waiting = this.waiting.map(([who, since, what]) => [who, since, spaced(what)]);
    [this.given_up, this.course] = [spaced(this.given_up), spaced(this.course)];
    if (this.violation) this.violation.message = spaced(this.violation.message);
  }

  /** What clients say that they hold, without a recipe that says so for them. */
  claims() {
    return this.timeline.flatMap(([at, who, , , event]) => {
      const lane = /^c\d+$/.test(who) ? this.servers + Number(who.slice(1)) : 0;
      // The event does not say how long an unreleased lease lasts.
      if (event.type !== "held" || event.kind !== "claim" || !lane || event.end.type === "lease") return [];
      const isReleased = event.end.type === "released";
      const until = isReleased ? at + event.end.after_us : this.deathAfter(lane, at);
      return [{ since: at, until, isToDeath: !isReleased, lane, object: JSON.stringify(event.object), term: false, token: 0, lost: false }];
    });
  }

  /** A list of changes, by lane. */
  perLane(changes) {
    const lanes = Array.from({ length: this.lanes + 1 }, () => ({ at: [], list: [] }));
    for (const change of changes) {
      lanes[change.lane].at.push(change.at);
      lanes[change.lane].list.push(change);
    }
    return lanes;
  }

  /** When a process died after some moment; else the end. */
  deathAfter(lane, since) {
    const death = this.lives[lane].list.find((life) => life.at >= since && life.state === 2);
    return death?.at ?? this.end;
  }

  /** The program that a client belongs to. */
  programOf(client) { return this.programs.find(({ clients }) => clients.includes(client)); }

  /** The last change of a lane up to a moment. */
  static current(lane, at) {
    return lane.list[lastUpTo(lane.at, at)];
  }

  /** Whether something that lasted from one moment to another goes on. What the end of the run cut short does. */
  isOn({ since, until }, at) { return since <= at && (until > at || until >= this.end); }

  roleAt(server, at) { return Run.current(this.roles[server], at); }

  /** 0 up, 1 paused, 2 down. Clients are up from the beginning. */
  lifeAt(lane, at) { return Run.current(this.lives[lane], at)?.state ?? (lane <= this.servers ? 2 : 0); }

  stateAt(server, at) {
    const of = this.states[server];
    return of.values[lastUpTo(of.at, at)] ?? [0, 0, 0, 0, 0, 0];
  }

  /** What a node held once everything up to a transaction was applied; nothing where it was not there. */
  static held(znode, upto) {
    return znode.deleted <= upto ? undefined : znode.held.findLast(({ since }) => since <= upto);
  }

  /** The established leaders, the highest epoch first: one that does not know yet that it is deposed is one of them. */
  leadersAt(at) {
    const leaders = [];
    for (let server = 1; server <= this.servers; server++) {
      const role = this.roleAt(server, at);
      if (this.lifeAt(server, at) !== 2 && role?.established && role.state === "leading") leaders.push({ server, epoch: role.epoch });
    }
    return leaders.sort((a, b) => b.epoch - a.epoch);
  }

  /** What the ensemble as a whole does in ZAB, from phase to phase: that of whoever has come furthest. */
  get phases() {
    if (!this.servers) return [];
    if (this.phasesMade) return this.phasesMade;
    const times = new Set([0]);
    for (let server = 1; server <= this.servers; server++) {
      for (const list of [this.roles[server].at, this.lives[server].at]) list.forEach((at) => times.add(at));
    }
    const phases = [];
    for (const at of [...times].sort((a, b) => a - b)) {
      const [leader] = this.leadersAt(at);
      let name = "unavailable", epoch = 0;
      if (leader) [name, epoch] = ["broadcast", leader.epoch];
      else {
        for (let server = 1; server <= this.servers; server++) {
          const role = this.roleAt(server, at);
          if (this.lifeAt(server, at) === 2 || !role) continue;
          // Who follows a leader that is gone has not noticed yet.
          const phase = role.state === "leading" || role.state === "looking" ? role.phase : "no leader";
          if (PHASES.indexOf(phase) > PHASES.indexOf(name)) name = phase;
        }
      }
      const last = phases.at(-1);
      if (last?.name === name && last.epoch === epoch) continue;
      if (last) last.until = at;
      phases.push({ since: at, until: this.end, name, epoch, server: leader?.server ?? 0 });
    }
    return (this.phasesMade = phases);
  }

  /** The first thing worth seeing: what went wrong; else the first change of leader; else the first fault; else the first election. */
  get opening() {
    const around = (since, until, at, what) => {
      const margin = Math.max(until - since, 200_000) * 0.4;
      return { at, from: since - margin, to: until + margin, what };
    };
    if (this.violationAt !== null) {
      const [from, to] = this.violationSpan;
      return { at: this.violationAt, from, to, what: "" };
    }
    const terms = this.phases.filter(({ name }) => name === "broadcast");
    for (let i = 1; i < terms.length; i++) {
      const [old, next] = [terms[i - 1], terms[i]];
      if (old.server !== next.server) return around(old.until, next.since, next.since, `the failover from s${old.server} to s${next.server}`);
    }
    const [fault] = this.faults;
    if (fault) {
      // Up to the first harm that it does, and to all who suffer it at once.
      const expired = this.timeline.filter(([at, , topic]) => topic === "expiry" && at >= fault.since).map(([at]) => at);
      const last = expired.findLast((at) => at - expired[0] <= 500_000);
      const ends = last - fault.since < 20e6;
      const until = ends ? last : Math.min(fault.until, fault.since + 2e6);
      return around(fault.since, until, fault.since, ends ? "the first fault and the session expiries that follow" : "the first fault");
    }
    const first = terms[0]?.since ?? this.end;
    return around(0, first, first, this.servers ? "the first election" : "the whole run");
  }

  /** The step before one that led to it; -1 where nothing did. */
  causeOf(step) {
    const back = this.steps.cause[step];
    return back === 0 ? -1 : step - back + 1;
  }

  /** When the violation shows: with its last evidence, but no later than it was noticed. */
  get violationAt() {
    if (!this.violation) return null;
    const last = this.evidence.reduce((latest, seen) => Math.max(latest, seen.at), -1);
    const noticed = Math.min(this.end, this.violation.at_ms * 1000 + 999);
    return last >= 0 ? Math.min(last, noticed) : noticed;
  }

  /** The moments between which it can be understood. */
  get violationSpan() {
    const at = this.violationAt;
    if (this.verdict === "stuck") {
      // Since somebody last led, with a little of what was before.
      let last = 0;
      for (const { list } of this.roles) {
        list.forEach((role, i) => {
          if (role.established) last = Math.max(last, Math.min(list[i + 1]?.at ?? this.end, this.deathAfter(role.lane, role.at)));
        });
      }
      const healed = this.timeline.findLast(([, , topic]) => topic === "phase");
      // What led to it may be the last fault before that.
      const fault = this.faults.findLast(({ since }) => !healed || since < healed[0]);
      const since = Math.min(last, healed ? healed[0] : 0, fault?.since ?? Infinity);
      return [since - (this.end - since) * 0.15, this.end];
    }
    const first = this.evidence.reduce((first, { at, operation }) => Math.min(first, operation === null ? at : this.operations.at[operation]), at);
    const span = Math.min(this.end, Math.max((at - first) * 1.4, 60_000));
    return [at - span * 0.8, at + span * 0.2];
  }
}
