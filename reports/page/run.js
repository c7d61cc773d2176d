// Puts the page together: what the reader does goes to the diagram and the panels.

const NAME_LETTERS = 11; // of a lane, beside the diagram

async function open() {
  const run = new Run(await unpacked("data"));
  const speech = new Speech(run);
  const get = (id) => document.getElementById(id);
  const slider = get("moment"), tip = get("tip");
  // `lane`: the one through whose messages and operations the reader steps; 0: all.
  let hits = [], hit = -1, lane = 0;
  let isOpen = false, pointing = null, isOnHosts = false;
  /** The diagram of the view that is shown. The two views share the moment, but not the window. */
  const current = () => (isOnHosts ? hostView.diagram : diagram);

  const go = {
    /** Sets the moment that the panels show, and brings it into the window. */
    moment(at, isFar = false) {
      diagram.moment = Math.min(run.end, Math.max(0, at));
      slider.value = diagram.moment;
      slider.setAttribute("aria-valuetext", seconds(diagram.moment));
      panels.fillMoment(diagram.moment);
      nameLanes();
      hostView?.setMoment(diagram.moment);
      if (isFar) current().visit(diagram.moment); else current().redraw();
      pointHere();
    },
    /** Searches for something, and goes to where it began. */
    find(text) {
      showView(false);
      get("search").value = text;
      search(text);
      diagram.moment = 0;
      visitHit(1);
    },
    choose(what, isFar = false) {
      if (what) showView(false);
      diagram.chosen = what;
      if (!what || what.kind === "lane") lane = what?.i ?? 0;
      diagram.path = [];
      panels.fillChosen(what);
      if (what?.kind === "message") diagram.path.push(what.i);
      if (what) go.moment(momentOf(what), isFar); else diagram.redraw();
    },
  };
  const momentOf = ({ kind, i, at }) => ({
    message: () => run.messages.until[i], operation: () => run.operations.until[i], hold: () => run.holds[i].since, fault: () => run.faults[i].since, phase: () => run.phases[i].since,
  }[kind]?.() ?? at);

  const diagram = new Diagram(run, speech, get("diagram"), get("overview"), {
    clicked(what, at) {
      if (what) go.choose(what); else go.choose(null);
      if (!what || what.kind === "lane" || what.kind === "hold") go.moment(at);
    },
    over(what, x, y) {
      tip.hidden = !what || (what.kind === "lane" && !what.says);
      if (tip.hidden) return;
      tip.replaceChildren(...describe(what));
      tip.style.left = `${Math.min(x + 14, diagram.width - 320)}px`;
      tip.style.top = `${y + 16}px`;
    },
    drawn() { placeNames(); get("window").replaceChildren(shown()); pointHere(); },
  });
  const panels = new Panels(run, speech, diagram, go);
  listen(diagram, thingAt);
  const hostView = run.hosts && new HostView(new Hosts(run), go, pointHere);
  const diagrams = hostView ? [diagram, hostView.diagram] : [diagram];
  // A run without servers has nothing to show in the details.
  const hasTwoViews = Boolean(hostView && run.servers);

  /** Shows the host view or ZooKeeper's details, if the run has that view. */
  function showView(wantsHosts) {
    isOnHosts = hasTwoViews ? wantsHosts : Boolean(hostView);
    document.body.classList.toggle("on-hosts", isOnHosts);
    get("hosts").hidden = !isOnHosts;
    get("details").hidden = isOnHosts;
    get("to-hosts").setAttribute("aria-pressed", isOnHosts);
    get("to-details").setAttribute("aria-pressed", !isOnHosts);
    if (isOnHosts) hostView.log.scrollToSelection();
  }
  function switchView(wantsHosts) {
    if (!hasTwoViews) return;
    showView(wantsHosts);
    go.moment(diagram.moment, true);
  }
  get("views").hidden = !hasTwoViews;
  get("to-hosts").addEventListener("click", () => switchView(true));
  get("to-details").addEventListener("click", () => switchView(false));

  function describe({ kind, i, says }) {
    if (kind === "message") return [`${speech.lane(run.messages.from[i])} → ${speech.lane(run.messages.to[i])} `, quoted(speech.message(i), 160), run.messages.lost[i] ? " (never received)" : ` in ${lasted(run.messages.until[i] - run.messages.at[i])}`];
    if (kind === "operation") return panels.operation(i, 120);
    if (kind === "phase") return [PHASE_WORDS[run.phases[i].name]];
    if (kind === "lane") return [quoted(says, 400)];
    if (kind === "hold") return [run.holds[i].term ? "leads " : "holds ", quoted(run.holds[i].object, 120)];
    return [quoted(`${run.faults[i].label}: ${run.faults[i].what}`, 240)];
  }

  /** The window, in words. */
  function shown() {
    const { count, messages } = diagram.drawn;
    const some = messages.length < count ? `: ${messages.length.toLocaleString("en")} of ${count.toLocaleString("en")} messages; zoom in for all` : "";
    return `${seconds(diagram.view.from)} to ${seconds(diagram.view.to)}${some}`;
  }
  get("legend").append(...legendItems(legend(run)));

  function nameLanes() {
    diagram.rows.forEach((row, lane) => {
      const small = lane <= run.servers && names[lane]?.querySelector("small");
      if (small) small.textContent = speech.doingInBrief(lane, diagram.moment);
    });
  }
  function placeNames() {
    diagram.rows.forEach((row, lane) => {
      const name = names[lane];
      if (name) name.style.top = `${row.middle - (name.querySelector("small") ? 15 : 9)}px`;
    });
  }
  const names = diagram.rows.map((row, lane) => {
    if (!row) return null;
    const isServer = lane <= run.servers;
    const program = run.programOf(lane)?.name ?? "";
    const small = isServer || (program && row.height > 24) ? [make("small", program)] : [];
    const name = make("button", [plain(speech.lane(lane), NAME_LETTERS), ...small], {
      class: isServer ? "of-server" : "of-client", title: program || speech.lane(lane), onclick: () => go.choose({ kind: "lane", i: lane, at: diagram.moment }),
    });
    return name;
  });
  get("names").append(...names.filter(Boolean));

  // ---- what is shown ----

  get("kinds").append(...FAMILIES.map((family, i) => {
    const box = make("input", [], { type: "checkbox" });
    box.checked = family.shown;
    box.addEventListener("change", () => { diagram.shown[i] = box.checked; diagram.redraw(); });
    const swatch = make("span", [], { class: "swatch" });
    swatch.style.color = `var(--${family.colour})`;
    return make("label", [box, swatch, family.name]);
  }));
  const kind = get("kind");
  kind.append(make("option", "all kinds", { value: -1 }));
  FAMILIES.forEach((family, of) => {
    const kinds = [...new Set(run.messages.kind)].filter((kind) => diagram.family[kind] === of);
    const options = kinds.map((kind) => make("option", run.words[kind], { value: kind })).sort((a, b) => a.text.localeCompare(b.text));
    if (options.length) kind.append(make("optgroup", options, { label: family.name }));
  });
  const showKind = (only) => { kind.value = diagram.kind = only; diagram.redraw(); };
  kind.addEventListener("change", () => showKind(Number(kind.value)));
  const link = get("link");
  link.append(make("option", "all links", { value: "0 0" }));
  for (let a = 1; a <= run.servers; a++) {
    link.append(make("option", `${speech.lane(a)} and any`, { value: `${a} 0` }));
    for (let b = a + 1; b <= run.servers; b++) link.append(make("option", `${speech.lane(a)} – ${speech.lane(b)}`, { value: `${a} ${b}` }));
  }
  for (let a = run.servers + 1; a <= run.servers + run.clients; a++) link.append(make("option", `${speech.lane(a)} and any`, { value: `${a} 0` }));
  link.addEventListener("change", () => { diagram.link = link.value.split(" ").map(Number); diagram.redraw(); });

  // ---- searching ----

  function search(text) {
    const query = text.trim().toLowerCase();
    hits = [];
    hit = -1;
    if (query) {
      const number = /^[⟨(]?(\d+)\s*,\s*(\d+)[⟩)]?$/.exec(query);
      const wanted = number ? (Number(number[1]) - skippedEpochs) * 2 ** 32 + Number(number[2]) : /^0x[0-9a-f]{6,12}$/.test(query) ? Number(query) : NaN;
      // What names a zxid in passing is not what was searched for.
      const fits = run.words.map((word) => !number && word.toLowerCase().includes(query));
      const { messages, operations } = run;
      for (let i = 0; i < messages.count; i++) {
        if (messages.zxid[i] === wanted || fits[messages.kind[i]] || fits[messages.text[i]]) hits.push({ at: messages.at[i], what: { kind: "message", i } });
      }
      for (let i = 0; i < operations.count; i++) {
        if (operations.zxid[i] === wanted || fits[operations.text[i]] || fits[operations.path[i]] || fits[operations.session[i]] || fits[operations.answer[i]]) {
          hits.push({ at: operations.at[i], what: { kind: "operation", i } });
        }
      }
      for (const { at, lane, text } of run.outputs) if (!number && text.toLowerCase().includes(query)) hits.push({ at, what: { kind: "lane", i: lane, at } });
      hits.sort((a, b) => a.at - b.at);
    }
    diagram.hits = hits.length > 3000 ? hits.filter((_, i) => i % Math.ceil(hits.length / 3000) === 0).map(({ at }) => at) : hits.map(({ at }) => at);
    tell();
    diagram.redraw();
  }
  const tell = () => put("hits", [get("search").value.trim() ? (hits.length ? `${hit < 0 ? "" : `${(hit + 1).toLocaleString("en")} of `}${hits.length.toLocaleString("en")}` : "no matches") : ""]);
  function visitHit(by) {
    if (!hits.length) return;
    // The first one asked for is the next behind the moment.
    const first = () => Math.max(0, hits.findIndex(({ at }) => at >= diagram.moment));
    hit = hit < 0 ? first() : (hit + by + hits.length) % hits.length;
    const { what } = hits[hit];
    if (what.kind === "message") {
      const family = diagram.family[run.messages.kind[what.i]];
      diagram.shown[family] = get("kinds").querySelectorAll("input")[family].checked = true;
      if (diagram.kind !== run.messages.kind[what.i]) showKind(-1);
    }
    go.choose(what, true);
    tell();
  }
  get("search").addEventListener("input", (event) => search(event.target.value));
  get("search").addEventListener("keydown", (event) => {
    if (event.key === "Enter") visitHit(event.shiftKey ? -1 : 1);
  });
  get("hit-after").addEventListener("click", () => visitHit(1));
  get("hit-before").addEventListener("click", () => visitHit(-1));

  // ---- moving ----

  const toViolation = () => {
    if (run.violationAt === null) return;
    diagram.show(...run.violationSpan);
    hostView?.showFocus();
    go.moment(run.violationAt);
  };
  const whole = () => current().show(0, run.end);
  /** To the next line of the story, or the one before. */
  const stepBy = (by) => {
    if (isOnHosts) return hostView.log.step(by);
    const times = panels.lines.map(([at]) => at);
    const at = by > 0 ? times.find((at) => at > diagram.moment) : times.findLast((at) => at < diagram.moment);
    if (at !== undefined) go.moment(at, true);
  };
  /** To the next message that is shown, or operation, or the one before. */
  const thingBy = (by) => {
    if (isOnHosts) return;
    const { messages, operations } = run, { chosen } = diagram;
    const of = { message: messages, operation: operations }[chosen?.kind];
    const here = of ? [of.at[chosen.i], chosen.kind === "message" ? 0 : 1, chosen.i] : [diagram.moment, 0, -1];
    const order = (a, b) => a[0] - b[0] || a[1] - b[1] || a[2] - b[2];
    let best = null;
    const look = (thing) => {
      if (order(thing, here) * by > 0 && (!best || order(thing, best) * by < 0)) best = thing;
    };
    for (let i = 0; i < messages.count; i++) {
      if (diagram.isShown(i) && (!lane || messages.from[i] === lane || messages.to[i] === lane)) look([messages.at[i], 0, i]);
    }
    for (let i = 0; i < operations.count; i++) if (!lane || operations.client[i] === lane) look([operations.at[i], 1, i]);
    if (best) go.choose({ kind: best[1] ? "operation" : "message", i: best[2] }, true);
  };
  const treeOf = get("tree-of");
  for (let server = 1; server <= run.servers; server++) treeOf.append(make("option", speech.lane(server), { value: server }));
  const fillTree = () => panels.fillTree(diagram.moment);
  treeOf.addEventListener("change", fillTree);
  get("tree-part").addEventListener("toggle", fillTree);
  slider.max = run.end;
  slider.addEventListener("input", () => go.moment(Number(slider.value), true));
  get("to-violation").addEventListener("click", toViolation);
  get("zoom-in").addEventListener("click", () => current().zoom(0.5));
  get("zoom-out").addEventListener("click", () => current().zoom(2));
  get("whole").addEventListener("click", whole);
  get("more").addEventListener("click", () => { panels.listed += 2000; panels.fillStory(); });
  const keys = {
    ArrowLeft: () => current().pan(-0.15), ArrowRight: () => current().pan(0.15), "+": () => current().zoom(0.5), "=": () => current().zoom(0.5), "-": () => current().zoom(2),
    0: whole, v: toViolation, ",": () => stepBy(-1), ".": () => stepBy(1), "[": () => thingBy(-1), "]": () => thingBy(1), "/": () => get(isOnHosts ? "log-search" : "search").focus(), Escape: () => { document.activeElement.blur(); go.choose(null); },
    ...(hasTwoViews && { z: () => switchView(!isOnHosts) }),
  };
  document.addEventListener("keydown", (event) => {
    const isTyping = event.target.matches("input, select") && event.key !== "Escape";
    const act = keys[event.key];
    if (!act || isTyping || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault();
    act();
  });
  const recolour = () => diagrams.forEach((each) => { each.colours = palette(); each.redraw(); });
  get("look").addEventListener("click", () => {
    const isDark = getComputedStyle(document.documentElement).colorScheme === "dark" || (!document.documentElement.dataset.look && matchMedia("(prefers-color-scheme: dark)").matches);
    document.documentElement.dataset.look = isDark ? "light" : "dark";
    recolour();
  });
  matchMedia("(prefers-color-scheme: dark)").addEventListener("change", recolour);
  // Paper is light, whatever the screen is.
  let onScreen;
  window.addEventListener("beforeprint", () => {
    onScreen = document.documentElement.dataset.look;
    document.documentElement.dataset.look = "light";
    current().colours = palette();
    current().draw();
  });
  window.addEventListener("afterprint", () => {
    if (onScreen) document.documentElement.dataset.look = onScreen; else delete document.documentElement.dataset.look;
    recolour();
  });

  // What a client is told travels among the requests.
  if (run.violation?.check === "watches") {
    const requests = FAMILIES.findIndex(({ name }) => name === "Requests");
    diagram.shown[requests] = get("kinds").querySelectorAll("input")[requests].checked = true;
  }
  panels.fillHead();
  panels.fillReading();
  go.choose(null);
  // ---- the address: `#at=8.1&from=7.5&to=9` opens the page at that moment, and `&view=details` in that view ----

  function pointHere() {
    if (!isOpen || pointing) return;
    // Browsers allow few changes of the address in a second.
    pointing = setTimeout(() => {
      pointing = null;
      const [at, from, to] = [diagram.moment, current().view.from, current().view.to].map((us) => (us / 1e6).toFixed(6).replace(/\.?0+$/, ""));
      history.replaceState(null, "", `#at=${at}&from=${from}&to=${to}${hasTwoViews && !isOnHosts ? "&view=details" : ""}`);
    }, 400);
  }
  function goToAddress() {
    const said = new URLSearchParams(location.hash.slice(1));
    const us = (name) => (said.has(name) && Number.isFinite(Number(said.get(name))) ? Number(said.get(name)) * 1e6 : null);
    const at = us("at");
    showView(said.get("view") !== "details");
    if (at === null) return false;
    const [from, to] = [us("from") ?? at - 500_000, us("to") ?? at + 500_000];
    if (to > from) current().show(from, to);
    go.moment(at);
    return true;
  }
  window.addEventListener("hashchange", goToAddress);
  const { opening } = run;
  diagram.show(opening.from, opening.to);
  hostView?.showFocus();
  if (!goToAddress()) go.moment(opening.at);
  isOpen = true;
  document.documentElement.dataset.ready = "yes";
}

open().catch((error) => {
  document.getElementById("what").textContent = `Cannot load this report: ${error.message}`;
  throw error;
});
