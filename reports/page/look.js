// What things are called and which colour they have. Everything that a run says goes through `plain` on its way to the page.

/** Control characters and those that turn the direction of a text become visible, so that no text can pretend to be another. */
function plain(text, most = Infinity) {
  const shown = String(text).replace(/[\u0000-\u0009\u000b-\u001f\u007f-\u009f\u200b-\u200f\u2028-\u202e\u2060-\u2069\ufeff]/g,
    (sign) => `\\u{${sign.codePointAt(0).toString(16)}}`);
  const letters = shown.length > most ? Array.from(shown.slice(0, most * 2)) : null;
  return letters && letters.length > most ? `${letters.slice(0, most - 1).join("")}…` : shown;
}

/** An element with a text, or with other elements in it. */
function make(name, content, options = {}) {
  const element = document.createElement(name);
  for (const [key, value] of Object.entries(options)) {
    if (key === "onclick") element.addEventListener("click", value); else element.setAttribute(key, value);
  }
  if (name === "button") element.type = "button";
  for (const part of [content ?? []].flat()) element.append(part instanceof Node ? part : plain(part));
  return element;
}

/** Text of the run within ours: whichever way it runs, ours goes on as before. */
const quoted = (text, most) => make("bdi", plain(text, most));

/** Of a name that a client drew at random, as recipes do, so much that it can be told from the others; of a path without end its beginning. */
const brief = (text) => String(text).replace(/[0-9a-f]{32}/g, (drawn) => `${drawn.slice(0, 6)}…`).replace(/\S{200,}/g, (long) => `${long.slice(0, 120)}…`);

/** One operation as people say it: `{ set = "/a", data = "1" }` is `set /a (data = "1")`; and `holds, with token ⟨1,2⟩, "/a"` is `holds /a, with token ⟨1,2⟩`. */
const saidOfOne = (text) => brief(text).replace(/^\{ (\w+) = "((?:[^"\\]|\\.)*)"(?:, (.*))? \}$/s, (_, verb, path, rest) => `${verb} ${path}${rest ? ` (${rest})` : ""}`)
  .replace(/^(\w+), (.*?)(?: and as one of 1 at most)?, ([^"]*)"(.*)"$/s, (_, verb, how, what, path) => `${verb} ${what}${path}, ${how}`);

/** The same; of several at once each: `{ multi = [{ set = "/a", data = "1" }, { delete = "/b" }] }` is `multi: set /a (data = "1"); delete /b`. */
function said(text) {
  const [, kind, parts] = /^\{ (multi\w*) = \[(.*)\] \}$/s.exec(text) ?? [];
  if (!kind) return saidOfOne(text);
  const each = parts.match(/\{ (?:[^"{}]|"(?:[^"\\]|\\.)*")* \}/g) ?? [];
  return `${kind}: ${each.map(saidOfOne).join("; ")}`;
}

/** Cut off and not rounded, as everywhere else. */
const seconds = (us, digits = 3) => `${(Math.floor(us / 10 ** (6 - digits)) / 10 ** digits).toFixed(digits)} s`;

/** When an operation was, as the texts of a run say it: `0.371 to 0.377 s`. */
function during(since, until) {
  const [from, to] = [seconds(since), seconds(until)];
  return from === to ? to : `${from.slice(0, -2)} to ${to}`;
}

function lasted(us) {
  if (us < 1000) return `${Math.round(us)} µs`;
  return us < 1e6 ? `${(us / 1000).toFixed(us < 1e4 ? 1 : 0)} ms` : `${(us / 1e6).toFixed(1)} s`;
}

const zxid = (value) => (value <= 0 ? "–" : `⟨${Math.floor(value / 2 ** 32) + skippedEpochs},${value % 2 ** 32}⟩`);

/** The families of messages, as they can be shown and hidden. */
const FAMILIES = [
  { name: "Elections", colour: "violet", shown: true, kinds: ["NOTIFICATION"] },
  { name: "Sync", colour: "doubt", shown: true, kinds: ["FOLLOWERINFO", "OBSERVERINFO", "LEADERINFO", "ACKEPOCH", "DIFF", "TRUNC", "SNAP", "SNAPCHUNK", "NEWLEADER", "ACKNEWLEADER", "UPTODATE"] },
  { name: "Broadcast", colour: "accent", shown: true, kinds: ["PROPOSAL", "ACK", "COMMIT", "INFORM", "COMMITANDACTIVATE", "INFORMANDACTIVATE"] },
  { name: "Requests", colour: "good", shown: false, kinds: ["REQUEST", "SYNC", "SYNCED", "APP", "connect", "connected", "request", "reply", "event", "watches", "watches set"] },
  { name: "Heartbeats", colour: "faint", shown: false, kinds: ["PING", "PONG", "ping", "pong"] },
];
const familyOf = (kind) => {
  const family = FAMILIES.findIndex((family) => family.kinds.includes(kind));
  return family < 0 ? 3 : family;
};

/** An epoch's colour: neighbours differ, and the number stands beside it. */
const EPOCH_COLOURS = ["accent", "doubt", "good", "violet", "sky"];
const epochColour = (epoch) => EPOCH_COLOURS[(epoch + EPOCH_COLOURS.length - 1) % EPOCH_COLOURS.length];

/** What ZAB does in each phase. */
const PHASE_WORDS = {
  unavailable: "No server is ready to vote.",
  "no leader": "The leader has failed, and its followers have not detected that yet.",
  election: "Election: servers vote for the candidate with the most recent history.",
  discovery: "Discovery: the elected server learns the latest epoch from a quorum and proposes the next one.",
  synchronization: "Synchronization: followers adopt the leader's history.",
  broadcast: "Broadcast: the leader proposes writes and commits each once a quorum has it on disk.",
};

/** The colors of a program's stdout, stderr and failure. */
const OUTPUT_COLOURS = { line: "accent", error: "doubt", end: "bad" };

/** A program's output line, without the timeline's prefix for its stream. */
const printed = (text) => text.replace(/^(prints|stderr): /, "");

/** The signs of the diagram that a run has, each with a sample. */
function legend(run) {
  const isThere = (kinds) => run.faults.some(({ kind }) => kinds.includes(kind));
  const died = run.lives.some(({ list }) => list.some(({ state }) => state === 2)), paused = run.lives.some(({ list }) => list.some(({ state }) => state === 1));
  const { outcome } = run.operations;
  const prints = new Set(run.outputs.map(({ kind }) => kind));
  return [
    run.servers && [{ look: "leads" }, "leader (one color per epoch)"], run.servers && [{ look: "follows" }, "follower"],
    run.roles.some(({ list }) => list.some(({ state }) => state === "observing")) && [{ look: "observes" }, "observer"],
    run.servers && [{ look: "joins" }, "synchronizing"], run.servers && [{ look: "looks" }, "in election"],
    run.messages.lost.some(Boolean) && [{ look: "lost", sign: "×" }, "lost message"], run.faults.length && [{ look: "fault" }, "fault"],
    died && [{ look: "sign", sign: "×" }, "crash"], paused && [{ look: "paused" }, "paused"], run.cuts.length && [{ look: "cut" }, "link cut"],
    (run.disk.failed.some(Boolean) || isThere(["fsync-error", "disk-error-once", "disk-full", "wipe", "bit-rot", "bad-read"])) && [{ look: "sign", sign: "◆" }, "disk failure"], isThere(["slow-disk"]) && [{ look: "sign", sign: "◇" }, "disk is slow"],
    isThere(["clock-jump", "clock-drift"]) && [{ look: "sign", sign: "◷" }, "clock skew"],
    outcome.length && [{ look: "write" }, "client write"], outcome.length && [{ look: "read" }, "read"], outcome.includes(1) && [{ look: "refused" }, "error"],
    outcome.some((how) => how > 1) && [{ look: "unknown" }, "unknown outcome"],
    run.holds.some(({ term }) => !term) && [{ look: "lock" }, "lock held"], run.holds.some(({ term }) => term) && [{ look: "term" }, "elected client"],
    run.holds.some(({ lost }) => lost) && [{ look: "unsure" }, "lock or leadership lost"],
    prints.has("line") && [{ look: "prints" }, "stdout"], prints.has("error") && [{ look: "prints error" }, "stderr"], prints.has("end") && [{ look: "prints end" }, "program failure"],
    run.exhibits.length && [{ look: "number", sign: "1" }, "evidence listed above"],
    run.violationAt !== null && [{ look: "violation" }, "violation"], [{ look: "moment" }, "selected time"], [{ look: "path" }, "cause of the selection"],
  ].filter(Boolean);
}

/** Renders the entries of a legend. */
const legendItems = (entries) => entries.map(([sample, what]) => (
  make("li", [make("span", sample.sign ?? "", { class: `sample ${sample.look}` }), what])));

/** The colours of the style sheet as a canvas takes them, for the present look. */
function palette() {
  const probe = document.body.appendChild(document.createElement("i"));
  const colours = {};
  for (const name of ["paper", "sheet", "ink", "soft", "faint", "line", "wash", "accent", "doubt", "good", "bad", "violet", "sky"]) {
    probe.style.color = `var(--${name})`;
    colours[name] = getComputedStyle(probe).color;
  }
  probe.remove();
  return colours;
}

const OUTCOMES = ["succeeded", "failed", "outcome unknown", "in flight at the end"];

/** The run's names and sentences. */
class Speech {
  constructor(run) { this.run = run; }

  lane(lane) {
    if (lane === 0) return "simulator";
    const { servers, clients, programs } = this.run;
    if (lane > servers + clients) return programs[lane - servers - clients - 1].name;
    return lane <= servers ? `s${lane}` : `c${lane - servers}`;
  }

  /** What a server does, in few words. */
  doing(server, at) {
    const life = this.run.lifeAt(server, at);
    if (life === 2) return "is down";
    const role = this.run.roleAt(server, at);
    const paused = life === 1 ? "paused; " : "";
    if (!role) return `${paused}recovers from disk`;
    if (role.state === "looking") return paused + ({ recovery: "recovers from disk", draining: "prepares to vote", stopped: "has stopped" }[role.phase] ?? "looks for a leader");
    const phase = role.phase === "synchronization" ? "sync" : role.phase;
    if (role.state === "leading") return paused + (role.established ? "leads" : `is elected; ${phase}`);
    const whom = role.leader ? ` s${role.leader}` : "";
    const verb = role.state === "observing" ? "observes" : "follows";
    return `${paused}${verb}${whom}${role.phase === "broadcast" ? "" : `; ${phase}`}`;
  }

  /** The same beside a lane, where there is room for a word or two. */
  doingInBrief(server, at) {
    const doing = this.doing(server, at).replace(/[,;].*|(?<=^observes) .*/, "");
    return { "looks for a leader": "looking", "prepares to vote": "preparing", "recovers from disk": "recovering" }[doing] ?? doing;
  }

  /** Who is cut off from whom, in words: as few groups as say it, those cut off in both directions first. `name` names a lane. */
  cutOff(at, name = (lane) => this.lane(lane)) {
    const reach = new Map();
    for (const { from, to, ...cut } of this.run.cuts) {
      if (this.run.isOn(cut, at)) reach.set(from, (reach.get(from) ?? new Set()).add(to));
    }
    const names = (lanes) => [...new Set(lanes.map(name))].join(" ");
    const said = [];
    for (const [sign, both] of [["↮", true], ["↛", false]]) {
      for (;;) {
        // Those with the same others are one group; the one that says most comes next.
        const groups = new Map();
        for (const [from, others] of [...reach].sort(([a], [b]) => a - b)) {
          const to = [...others].filter((other) => !both || reach.get(other)?.has(from)).sort((a, b) => a - b);
          if (to.length) groups.set(to.join(), { from: [...(groups.get(to.join())?.from ?? []), from], to });
        }
        const size = ({ from, to }) => from.length * to.length;
        const [most] = [...groups.values()].sort((a, b) => size(b) - size(a));
        if (!most) break;
        said.push(`${names(most.from)} ${sign} ${names(most.to)}`);
        for (const from of most.from) for (const to of most.to) {
          reach.get(from).delete(to);
          if (both) reach.get(to).delete(from);
        }
      }
    }
    return said;
  }

  message(i) {
    const m = this.run.messages;
    return `${this.run.words[m.kind[i]]} ${this.run.words[m.text[i]]}`.trim();
  }

  /** What a process took in. */
  step(step) {
    const { steps, words, disk, messages } = this.run;
    const about = steps.about[step];
    switch (steps.kind[step]) {
      case 0: return `receives ${this.message(about)} from ${this.lane(messages.from[about])}`;
      case 1: return `${disk.failed[about] ? "fails" : "completes"} a disk operation: ${words[disk.kind[about]]} ${words[disk.file[about]]}`;
      case 2: return `timer fires: ${words[about]}`;
      case 3: return `runs the pipeline stage ${words[about]}`;
      case 5: return steps.lane[step] > this.run.servers + this.run.clients ? words[about] : `application: ${words[about]}`;
      default: return words[about];
    }
  }
}
