// Assembles the host view from its diagram, its log and the panel with each host's state. It shows
// one page of hosts at a time, so its size does not depend on the number of hosts.

const HOSTS_PAGE = 8;
const PHRASES_MAX = 6; // in the state of one host, and in the list of active faults

class HostView {
  /** `go.moment(at, isFar)` sets the page's selected time. `drawn()` is called after each draw. */
  constructor(hosts, go, drawn) {
    const get = (id) => document.getElementById(id);
    this.hosts = hosts;
    // If the hosts need several pages, those that the violation concerns come first.
    const isPaged = hosts.list.length > HOSTS_PAGE;
    this.order = [...hosts.list].sort((a, b) => (isPaged ? b.isInvolved - a.isInvolved : 0));
    this.diagram = new HostDiagram(hosts, get("host-diagram"), get("host-overview"), {
      clicked: (item, at) => (item?.line ? this.log.reveal(item.line) : go.moment(at)),
      over: (item, x, y) => this.showTip(item, x, y),
      drawn: () => { this.placeNames(); drawn(); },
    });
    listen(this.diagram, (diagram, x, y) => diagram.itemAt(x, y));
    this.log = new HostLog(hosts, {
      selected: ({ at, host }) => {
        if (host && !this.page.includes(host)) this.turnTo(this.order.indexOf(host));
        go.moment(at, true);
      },
      found: (times) => {
        this.diagram.hits = times;
        this.diagram.redraw();
      },
    });
    this.slider = get("host-moment");
    this.slider.max = hosts.run.end;
    this.slider.addEventListener("input", () => go.moment(Number(this.slider.value), true));
    get("host-pages").hidden = !isPaged;
    get("hosts-before").addEventListener("click", () => this.turnTo(this.first - HOSTS_PAGE));
    get("hosts-after").addEventListener("click", () => this.turnTo(this.first + HOSTS_PAGE));
    put("host-legend", legendItems(hostLegend(hosts)));
    this.turnTo(0);
  }

  /** Shows the period from the likely cause to the violation, or the whole of a passing run. */
  showFocus() {
    const { since, until } = this.hosts.focus.window;
    this.diagram.show(since, until);
  }

  /** Updates the view for a new selected time. */
  setMoment(at) {
    this.diagram.moment = this.slider.value = at;
    this.slider.setAttribute("aria-valuetext", seconds(at));
    this.log.follow(at);
    this.fillState();
  }

  /** Shows the page that has the host at `position` in `order`. */
  turnTo(position) {
    const count = this.order.length;
    this.first = position - (position % HOSTS_PAGE);
    this.page = this.order.slice(this.first, this.first + HOSTS_PAGE);
    const end = this.first + this.page.length;
    this.diagram.showHosts(this.page);
    put("host-names", this.page.map((host) => make("button", quoted(host.name, 60), {
      title: `Filter the log by ${plain(host.name)}`, onclick: () => this.log.toggleHost(host),
    })));
    put("host-range", [`Hosts ${this.first + 1} to ${end} of ${count}`]);
    document.getElementById("hosts-before").disabled = this.first === 0;
    document.getElementById("hosts-after").disabled = end === count;
    this.fillState();
  }

  /** Aligns the hosts' names with their lanes, and reports the diagram's window. */
  placeNames() {
    const { lanes, left, view } = this.diagram;
    document.getElementById("host-stage").style.setProperty("--names", `${left}px`);
    [...document.getElementById("host-names").children].forEach((name, i) => {
      name.style.top = `${lanes[i].top}px`;
      name.style.height = `${lanes[i].height}px`;
      name.setAttribute("aria-pressed", this.log.hostFilter.value === `${lanes[i].host.index}`);
    });
    put("host-window", [`${seconds(view.from)} to ${seconds(view.to)}`]);
  }

  /** Describes `item` near a point of the diagram, or hides the description if there is none. */
  showTip(item, x, y) {
    const tip = document.getElementById("host-tip"), { width, height } = this.diagram;
    tip.hidden = !item;
    if (!item) return;
    tip.replaceChildren(quoted(item.says, 300));
    tip.style.left = "0";
    tip.style.left = `${Math.max(0, Math.min(x + 14, width - tip.offsetWidth - 4))}px`;
    const fitsBelow = y + 16 + tip.offsetHeight <= height;
    tip.style.top = `${fitsBelow ? y + 16 : Math.max(0, y - 8 - tip.offsetHeight)}px`;
  }

  /** Describes the page's hosts, the active faults and ZooKeeper at the selected time. */
  fillState() {
    const { hosts } = this, { run } = hosts, at = this.diagram.moment;
    const entry = (name, phrases) => {
      const shown = phrases.slice(0, PHRASES_MAX), more = phrases.length - shown.length;
      if (more) shown.push(`and ${more.toLocaleString("en")} more`);
      const lines = (shown.length ? shown : ["–"]).map((text) => make("div", quoted(text, 200)));
      return [make("dt", quoted(name, 60)), make("dd", lines)];
    };
    const faults = run.faults.filter((fault) => run.isOn(fault, at)).map(({ what }) => what);
    const servers = hosts.servers.map(({ name, periods }) => (
      `${name} ${periods.findLast(({ since }) => since <= at).state}`));
    put("host-clock", [seconds(at)]);
    put("host-states", [
      ...this.page.flatMap((host) => entry(host.name, hosts.stateAt(host, at))),
      ...entry("Faults", faults.length ? faults : ["none"]),
      ...(servers.length ? entry("ZooKeeper", [servers.join(", ")]) : []),
    ]);
  }
}
