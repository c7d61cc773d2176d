// What is read: the state at a moment, what is chosen and what led to it, the story, the script, the checks.

class Panels {
  constructor(run, speech, diagram, go) {
    Object.assign(this, { run, speech, diagram, go });
    this.listed = 0; // so many lines of the whole timeline; 0: the short story
  }

  // ---- the head ----

  fillHead() {
    const { run } = this;
    document.title = `${run.scenario}, ${run.verdict}: zabsim run`;
    put("title", [quoted(run.scenario, 120)]);
    const isMissed = run.verdict === "pass" && run.unmet.length > 0;
    const verdict = put("verdict", [isMissed ? "pass, but not as expected" : run.verdict]);
    verdict.classList.add(run.verdict === "pass" && !isMissed ? "good" : "bad");
    const operations = run.client_ops.ok + run.client_ops.failed + run.client_ops.unknown;
    put("facts", [`seed ${run.seed} · ${seconds(run.end, 1)} · ${run.events.toLocaleString("en")} events · ${operations.toLocaleString("en")} operations`]);
    put("notice", [run.notice ?? ""]).hidden = !run.notice;
    put("planted", ["Injected bugs: ", quoted(run.planted.join("; "), 400), "."]).hidden = !run.planted.length;
    const isMeant = run.as_expected && run.verdict !== "pass";
    put("about", [quoted(run.about), isMeant ? ` ${MEANT[run.verdict] ?? "The scenario expects this verdict."}` : ""]);
    put("what", this.account());
    if (run.waits.length) put("evidence", run.waits.map((line) => make("li", quoted(line, 400)))).className = "waits";
    else put("evidence", run.exhibits.slice(0, 12).map((seen) => make("li", make("button", this.seen(seen), {
      class: "plain", onclick: () => this.go.choose(seen.operation === null ? { kind: "lane", i: seen.lane, at: seen.at } : { kind: "operation", i: seen.operation }, true),
    }))));
    document.body.classList.toggle("no-servers", !run.servers);
    document.getElementById("to-violation").hidden = run.violationAt === null;
  }

  /** The violation in plain words, and who led, who was cut off and who held what at that moment. */
  account() {
    const { run } = this;
    const missed = run.missed.flatMap((what) => [" ", quoted(what, 400)]);
    if (!run.violation) {
      const unmet = run.unmet.length ? ` The run did not meet the expectations of its scenario: ${run.unmet.join("; ")}.` : "";
      const { what } = run.opening;
      return [`All checks passed.${unmet}`, ...missed, what && !run.hosts ? ` The diagram shows ${what}.` : ""];
    }
    const at = run.violationAt;
    const noticed = run.violation.at_ms * 1000;
    let message = (run.violation.says_it_all ? null : run.contradiction) ?? run.violation.message;
    if (run.verdict === "crashed" && run.violation.check !== "program") message = `a process panicked: ${message}`;
    // Names stay as they are: s1, and those of programs.
    const isName = (text) => /^[a-z]\d/.test(text) || run.programs.some(({ name }) => text.startsWith(`${name} `));
    const sentence = (text) => text.trim().replace(/^[a-z]/, (first) => (isName(text.trim()) ? first : first.toUpperCase())).replace(/[^.]$/, "$&.");
    const promise = run.promise ? [` Guarantee: ${sentence(run.promise)}`] : [];
    const course = run.course ? [` ${plain(run.course, 900)}`] : [];
    // What clients saw long before the check noticed anything is not what it noticed.
    if (run.contradiction && noticed - at > 10_000) {
      message = `${sentence(run.violation.message)} The check detected this at ${seconds(noticed)}, but clients already saw contradictory results at ${seconds(at)}: ${message}`;
    }
    const writes = run.writes.flatMap((write) => [" ", this.linked(write)]);
    // Who waits for what stands below, a line each.
    const stuck = `The run was stuck${run.given_up ? ` and timed out ${run.given_up}` : ""}.`;
    const what = run.waits.length ? stuck : this.linked(sentence(message));
    return [make("strong", what), ...writes, ...course, " ", this.situation(at), ...promise, ...missed];
  }

  /** A text in which each zxid leads to what was said of it. */
  linked(text) {
    const parts = plain(brief(text), 900).split(/(⟨\d+,\d+⟩)/);
    return make("bdi", parts.map((part, i) => (i % 2
      ? make("button", part, { class: "plain zxid", title: "Show this transaction", onclick: () => this.go.find(part.slice(1, -1)) })
      : part)));
  }

  situation(at) {
    const { run, speech } = this;
    const leaders = run.leadersAt(at);
    const cut = speech.cutOff(at, (lane) => run.programOf(lane)?.name ?? speech.lane(lane));
    // Others rightly held what this is not about.
    const isMeant = ({ object }) => run.involved_locks.includes(object);
    const held = run.violation.says_it_all ? [] : run.holds.filter((hold) => run.isOn(hold, at) && isMeant(hold));
    const leadership = leaders.map(({ server, epoch }, i) => `s${server} ${i ? "still " : ""}led epoch ${epoch}`).join(", and ");
    const parts = run.servers ? [leadership || "there was no leader"] : [];
    const down = [], paused = [];
    for (let server = 1; server <= run.servers; server++) [null, paused, down][run.lifeAt(server, at)]?.push(speech.lane(server));
    for (const [who, how] of [[down, "down"], [paused, "paused"]]) if (who.length) parts.push(`${who.join(" ")} ${who.length > 1 ? "were" : "was"} ${how}`);
    if (cut.length) parts.push(`these links were cut: ${cut.join(", ")}`);
    if (held.length) parts.push(held.slice(0, 4).map((hold) => `${speech.lane(hold.lane)} assumed that it ${hold.term ? "led" : "held"} ${plain(brief(hold.object), 60)}${this.sessionEnd(hold, at)}`).join(" and "));
    return parts.length ? `At ${seconds(at)}, ${parts.join("; ")}.` : "";
  }

  /** That somebody believes in what ended with its session. */
  sessionEnd(hold, at) {
    const who = this.run.programOf(hold.lane)?.name ?? this.speech.lane(hold.lane);
    const end = this.run.expiries.find((expiry) => expiry.who === who && expiry.at >= hold.since && expiry.at <= at);
    return end ? `, although its session expired at ${seconds(end.at)}` : "";
  }

  seen(seen) {
    const who = `${this.speech.lane(seen.lane)} `;
    if (seen.operation === null) return [who, quoted(said(seen.text), 240), ` at ${seconds(seen.at)}`];
    // Whose node it deletes tells the story.
    const asked = this.run.operations.at[seen.operation];
    const [, , , , deletion] = this.run.timeline.find(([at, by, , , event]) => at === asked && by === who.trim() && event.type === "deleted-holders-node") ?? [];
    const [operation, ...answer] = this.operation(seen.operation, 240);
    return [who, operation, ...(deletion ? [quoted(`, owned by ${deletion.owner}`, 80)] : []), ...answer];
  }

  operation(i, most = Infinity) {
    const { operations, words } = this.run;
    const answer = words[operations.answer[i]];
    const [at, isOver] = [operations.at[i], operations.outcome[i] !== 3];
    return [quoted(said(words[operations.text[i]]), most), " → ", quoted(brief(answer) || OUTCOMES[operations.outcome[i]], most), make("span", ` ${isOver ? during(at, operations.until[i]) : seconds(at)}`, { class: "soft" })];
  }

  // ---- the moment ----

  fillMoment(at) {
    const { run, speech } = this;
    put("clock", [seconds(at)]);
    if (!run.servers) {
      const active = run.faults.filter((fault) => run.isOn(fault, at)).map(({ what }) => what);
      put("now-words", active.length ? ["Active faults: ", quoted(active.join("; "), 400), "."] : ["No fault is active."]);
      return;
    }
    const cut = speech.cutOff(at), leaders = run.leadersAt(at);
    put("now-words", [
      leaders.map(({ server, epoch }, i) => `s${server} ${i ? "still " : ""}leads epoch ${epoch}.`).join(" ") || "No leader.",
      cut.length ? ` Links cut: ${cut.join(", ")}.` : " No link is cut.",
    ]);
    const most = [0, 0, 0, 0];
    const states = [];
    for (let server = 1; server <= run.servers; server++) {
      const state = run.stateAt(server, at);
      states.push(state);
      most.forEach((value, i) => { most[i] = Math.max(value, state[i]); });
    }
    const rows = states.map((state, i) => {
      const server = i + 1, isDown = run.lifeAt(server, at) === 2;
      const [logged, synced, committed, applied, accepted, current] = state;
      const cell = (value, column) => make("td", zxid(value), isDown && column !== 1 ? { class: "off" } : value < most[column] && column === 1 ? { class: "behind", title: "lagging" } : {});
      return make("tr", [
        make("td", `s${server}`), make("td", speech.doing(server, at)), cell(synced, 1),
        make("td", `${accepted} / ${current}`, { title: "accepted epoch / current epoch" }), cell(logged, 0), cell(committed, 2), cell(applied, 3),
      ]);
    });
    // A server that left its leader votes with its whole log, and so applies all of it: as ZooKeeper does.
    const isAhead = states.some(([, , committed, applied], i) => applied > committed && run.lifeAt(i + 1, at) !== 2);
    document.getElementById("ahead").hidden = !isAhead;
    put("servers", [heading("", "", "Synced", "Epochs", "Logged", "Committed", "Applied"), ...rows]);
    put("clients", this.clientRows(at));
    this.fillTree(at);
  }

  /** The tree of one server at that moment, and how it differs from the newest that any server has. */
  fillTree(at) {
    const { run } = this;
    if (!document.getElementById("tree-part").open) return;
    const applied = (server) => run.stateAt(server, at)[3];
    const server = Number(document.getElementById("tree-of").value);
    const here = run.lifeAt(server, at) === 2 ? 0 : applied(server);
    let newest = here;
    for (let other = 1; other <= run.servers; other++) if (run.lifeAt(other, at) !== 2) newest = Math.max(newest, applied(other));
    const rows = [];
    for (const znode of run.znodes) {
      const [mine, last] = [Run.held(znode, here), Run.held(znode, newest)];
      if (!mine && !last) continue;
      const later = mine === last ? "" : !last ? `deleted at ${zxid(znode.deleted)}` : `${mine ? "" : "created, "}${last.data} at ${zxid(last.since)}`;
      rows.push(make("tr", [
        make("td", quoted(brief(znode.path), 120)), make("td", mine ? quoted(brief(mine.data), 120) : "–"), make("td", quoted(brief(later), 120), later ? { class: "behind" } : {}),
      ]));
    }
    const more = rows.length - TREE_ROWS;
    if (more > 0) rows.splice(TREE_ROWS, more, make("tr", make("td", `and ${more.toLocaleString("en")} more`, { colspan: 3 })));
    put("tree", rows.length ? [heading("Znode", "Data", "Newer on other servers"), ...rows] : [make("tr", make("td", here ? "no znodes" : "This server has no data tree at this time."))]);
  }

  clientRows(at) {
    const { run, speech } = this;
    const rows = [];
    for (let lane = run.servers + 1; lane <= run.servers + run.clients; lane++) {
      const open = run.connections.findLast((open) => open.lane === lane && run.isOn(open, at));
      const life = run.lifeAt(lane, at);
      const where = life === 2 ? "crashed" : `${open ? `at s${open.server}${run.lifeAt(open.server, at) === 2 ? " (down)" : ""}` : "not connected"}${life === 1 ? ", paused" : ""}`;
      const held = run.holds.filter((hold) => hold.lane === lane && run.isOn(hold, at));
      const asks = [];
      run.operations.spans.within(at, at, (i) => { if (run.operations.client[i] === lane && (run.operations.until[i] > at || run.operations.outcome[i] === 3)) asks.push(i); });
      const believes = held.map((hold) => `${hold.term ? "leads" : "holds"} ${brief(hold.object)}${this.sessionEnd(hold, at)}`);
      const waiting = run.waiting.find(([who, since]) => who === speech.lane(lane) && (since ?? run.end) <= at);
      if (life === 2) believes.push(...run.holds.filter((hold) => hold.lane === lane && hold.isToDeath && hold.until <= at).map((hold) => `${hold.term ? "led" : "held"} ${brief(hold.object)} when it crashed`));
      else if (waiting) believes.push(waiting[2]);
      else if (asks.length) believes.push(`waits for ${said(run.words[run.operations.text[asks[0]]]).replace(/ \([^()]*\)(?=;|$)/g, "")}${asks.length > 1 ? ` and ${asks.length - 1} more` : ""}`);
      const program = run.programOf(lane);
      rows.push(make("tr", [make("td", `${speech.lane(lane)}${program ? ` of ${program.name}` : ""}`), make("td", where), make("td", quoted(believes.join("; ") || "–", 200))]));
    }
    return rows.length ? [heading("", "", "Holds or waits for"), ...rows] : [];
  }

  // ---- what is chosen ----

  fillChosen(chosen) {
    const title = document.getElementById("chosen-title"), body = document.getElementById("chosen-body");
    if (!chosen) {
      title.textContent = "Nothing selected";
      body.replaceChildren(make("p", "Click a message, a bar or a lane to see its details and its causes.", { class: "soft" }));
      return;
    }
    const { heading, facts, step } = this.facts(chosen);
    title.replaceChildren(...heading);
    const list = make("dl", facts.filter(([, value]) => value !== "" && value !== null).flatMap(([name, value]) => [make("dt", name), make("dd", value instanceof Node ? value : quoted(value))]));
    const chain = this.chain(step);
    body.replaceChildren(list, ...(chain.length ? [make("h3", "Causal chain, latest first"), make("ol", chain, { class: "chain" })] : []));
  }

  facts({ kind, i, at }) {
    const { run, speech } = this;
    const { words, messages, operations } = run;
    if (kind === "message") {
      const isLost = messages.lost[i];
      return {
        heading: [`${words[messages.kind[i]]}, ${speech.lane(messages.from[i])} to ${speech.lane(messages.to[i])}`],
        facts: [
          ["Content", words[messages.text[i]]], ["Zxid", messages.zxid[i] > 0 ? zxid(messages.zxid[i]) : ""], ["Requested by", this.author(messages.zxid[i])], ["Sent", seconds(messages.at[i], 6)],
          ["Received", isLost ? "never: lost, or still in flight at the end" : `${seconds(messages.until[i], 6)}, after ${lasted(messages.until[i] - messages.at[i])}`],
        ],
        step: messages.sent[i],
      };
    }
    if (kind === "operation") {
      return {
        heading: [`Operation of ${speech.lane(operations.client[i])}: ${OUTCOMES[operations.outcome[i]]}`],
        facts: [
          ["Request", words[operations.text[i]]], ["Result", words[operations.answer[i]]], ["Zxid", operations.zxid[i] > 0 ? zxid(operations.zxid[i]) : ""],
          ["Session", words[operations.session[i]]], ["From", seconds(operations.at[i], 6)],
          ["To", operations.outcome[i] === 3 ? "no response before the run ended" : `${seconds(operations.until[i], 6)}, after ${lasted(operations.until[i] - operations.at[i])}`],
        ],
        step: operations.ended[i] >= 0 ? operations.ended[i] : operations.asked[i],
      };
    }
    if (kind === "hold") {
      const hold = run.holds[i];
      return {
        heading: [`${speech.lane(hold.lane)} ${hold.term ? "leads" : "holds"} `, quoted(hold.object, 80)],
        facts: [
          [hold.term ? "Term" : "Token", zxid(hold.token)], ["From", seconds(hold.since, 6)], ["To", seconds(hold.until, 6)],
          ["Ended", hold.lost ? "lost with the connection" : "released, or held until the run ended"],
        ],
        step: -1,
      };
    }
    if (kind === "fault") {
      const fault = run.faults[i];
      return {
        heading: ["Fault ", quoted(fault.label, 80)],
        facts: [["Kind", fault.kind], ["Action", fault.what], ["From", seconds(fault.since, 6)], ["To", fault.until > fault.since ? seconds(fault.until, 6) : ""]],
        step: -1,
      };
    }
    if (kind === "phase") {
      const phase = run.phases[i];
      return {
        heading: [PHASE_WORDS[phase.name]],
        facts: [["Epoch", phase.epoch || ""], ["Leader", phase.server ? `s${phase.server}` : ""], ["From", seconds(phase.since, 6)], ["To", `${seconds(phase.until, 6)}, after ${lasted(phase.until - phase.since)}`]],
        step: -1,
      };
    }
    // A lane: what its process last took in.
    let step = lastUpTo(run.steps.at, at);
    while (step >= 0 && run.steps.lane[step] !== i) step--;
    const isServer = i <= run.servers;
    return {
      heading: [`${speech.lane(i)} at ${seconds(at)}`],
      facts: [["State", isServer ? speech.doing(i, at) : ""], ["Last event", step >= 0 ? speech.step(step) : "nothing yet"], ["At", step >= 0 ? seconds(run.steps.at[step], 6) : ""]],
      step: step >= 0 ? step : -1,
    };
  }

  /** The client's write that made a transaction: several are proposed in one go, and the chain of causes shows what set that off. */
  author(zxid) {
    const { operations } = this.run;
    const i = zxid > 0 ? operations.zxid.findIndex((made, i) => made === zxid && operations.update[i]) : -1;
    return i < 0 ? "" : make("button", [`${this.speech.lane(operations.client[i])} `, ...this.operation(i, 120)], { class: "plain", onclick: () => this.go.choose({ kind: "operation", i }, true) });
  }

  /** Steps back from one to what it began with, each of which can be visited; the diagram shows the messages among them. */
  chain(step) {
    const { run, speech, diagram } = this;
    const items = [];
    diagram.path = [];
    for (let here = step; here >= 0 && items.length < 24; here = run.causeOf(here)) {
      const about = run.steps.about[here], isMessage = run.steps.kind[here] === 0;
      if (isMessage) diagram.path.push(about);
      const at = run.steps.at[here], lane = run.steps.lane[here];
      const visit = () => this.go.choose(isMessage ? { kind: "message", i: about } : { kind: "lane", i: lane, at }, true);
      items.push(make("li", [make("time", seconds(at)), make("button", [`${speech.lane(lane)} `, quoted(speech.step(here), 140)], { class: "plain", onclick: visit })]));
    }
    return items;
  }

  // ---- below ----

  fillReading() {
    const { run } = this;
    this.fillStory();
    const isMinimal = Boolean(run.minimal);
    put("script-title", [isMinimal ? "Minimal failing scenario" : "Scenario"]);
    put("script-words", [isMinimal
      ? "The smallest scenario found that fails in the same way."
      : run.violation ? "The scenario of this run. `zabsim shrink` reduces it to a minimal failing scenario." : "The scenario of this run."]);
    put("script", [plain(run.minimal ?? run.script)]);
    put("reproduce", [plain(run.reproduce)]);
    const rows = run.checks.map(([name, held, examined, detail, hasWarned]) => make("tr", [
      make("td", !held ? "VIOLATED" : hasWarned ? "warned" : examined ? "passed" : "idle", held ? (examined ? {} : { class: "off" }) : { class: "behind" }), make("td", name), make("td", examined.toLocaleString("en")), make("td", quoted(detail, 400)),
    ]));
    put("checks", [heading("", "Check", "Examined", "Details"), ...rows]);
    // The host view's log has the same entries.
    document.getElementById("story-part").open = !run.hosts;
    document.getElementById("script-part").open = isMinimal;
  }

  /** The lines of the story as it is shown: in short, or the whole timeline. */
  get lines() { return this.listed ? this.run.timeline : this.run.story; }

  fillStory() {
    const { run, lines } = this, { timeline } = run;
    const shown = this.listed ? lines.slice(0, this.listed) : lines;
    put("timeline", shown.map(([at, who, topic, what]) => make("li", [
      make("time", seconds(at)), make("span", who || ({ phase: "", violation: "", mark: "script" }[topic] ?? "fault"), { class: "who" }),
      make("button", quoted(what, 300), { class: "plain", onclick: () => this.go.moment(at, true) }),
    ], { class: /fault|refused|death|violation/.test(topic) ? "is-fault" : topic === "leader" ? "is-leader" : "other", "data-at": at })));
    // Several who do the same, and programs, have longer names than s1.
    const letters = shown.reduce((most, [, who]) => Math.max(most, who.length), 5);
    document.getElementById("timeline").style.setProperty("--who", `${Math.min(letters, WHO_LETTERS)}ch`);
    const remarks = [...run.remarks, ...(run.hidden ? [`Not shown: ${run.hidden}`] : [])];
    put("remarks", this.listed ? [] : [remarks.map((remark) => `${remark}.`).join(" ")]);
    const more = document.getElementById("more"), left = timeline.length - this.listed;
    more.hidden = left <= 0 || (!this.listed && !remarks.length && timeline.length <= lines.length);
    more.textContent = this.listed ? `${left.toLocaleString("en")} more` : `All ${timeline.length.toLocaleString("en")} lines`;
  }
}

/** How a scenario says that it has to come to a bad end. */
const MEANT = {
  stuck: "This scenario is expected to get stuck.", fail: "This scenario is expected to violate a guarantee.", crashed: "This scenario is expected to crash.",
};
const WHO_LETTERS = 12; // of a line of the story, before they wrap: five clients
const TREE_ROWS = 300;

/** Fills an element of the page. */
function put(id, content) {
  const element = document.getElementById(id);
  element.replaceChildren(...content);
  return element;
}

const heading = (...names) => make("tr", names.map((name) => make("th", name, { scope: "col" })));
