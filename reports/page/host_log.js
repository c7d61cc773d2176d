// The log of the host view: the programs' output and the run's events in one list, with filters and
// a search. The document holds one page of lines at a time. Text enters it only as text nodes.

const LOG_PAGE = 200; // lines in the document
const LOG_JUMP = 10; // lines that Page Up and Page Down move by
const HITS_MAX = 1000; // matches that the strip of the whole run shows

class HostLog {
  /** `told.selected(line)` reports the reader's selection, and `told.found(times)` the matches. */
  constructor(hosts, told) {
    Object.assign(this, { hosts, told });
    const get = (id) => document.getElementById(id);
    [this.list, this.search, this.hostFilter] = [get("log"), get("log-search"), get("log-host")];
    this.categories = [...get("log-categories").querySelectorAll("input")];
    this.shown = []; // the lines that pass the filters
    this.first = 0; // the index in `shown` of the page's first line
    this.cursor = -1; // the index in `shown` of the selected line
    this.anchor = 0; // the index in the whole log of the last selection, which outlasts filtering

    this.hostFilter.append(...hosts.list.map(({ name, index }) => (
      make("option", plain(name, 40), { value: index }))));
    const letters = hosts.list.reduce((most, { name }) => Math.max(most, name.length), 5);
    this.list.style.setProperty("--who", `${Math.min(letters, 20) + 1}ch`);
    for (const control of [this.search, this.hostFilter, ...this.categories]) {
      control.addEventListener("input", () => this.filter());
    }
    this.search.addEventListener("keydown", (event) => {
      if (event.key === "Enter") this.nextMatch(event.shiftKey ? -1 : 1);
    });
    this.list.addEventListener("click", (event) => {
      const item = event.target.closest("li");
      if (item) this.choose(this.first + [...this.list.children].indexOf(item));
    });
    this.list.addEventListener("keydown", (event) => {
      const by = {
        ArrowUp: -1, ArrowDown: 1, PageUp: -LOG_JUMP, PageDown: LOG_JUMP,
        Home: -Infinity, End: Infinity,
      }[event.key];
      if (!by) return;
      event.preventDefault();
      this.step(by);
    });
    get("log-earlier").addEventListener("click", () => this.choose(this.first - 1));
    get("log-later").addEventListener("click", () => this.choose(this.first + LOG_PAGE));
    this.filter();
  }

  /** Applies the filters, and selects the remaining line closest to the last selection. */
  filter() {
    const query = this.search.value.trim();
    const literal = query.replace(/[\\^$.*+?()[\]{}|]/g, "\\$&");
    this.pattern = query ? new RegExp(`(${literal})`, "i") : null;
    const host = this.hosts.list[this.hostFilter.value];
    const categories = this.categories.filter((box) => box.checked).map((box) => box.value);
    // Faults and other lines without a host give context to the selected host's lines.
    this.shown = this.hosts.lines.filter((line) => categories.includes(line.category)
      && (!host || !line.host || line.host === host)
      && (!this.pattern || this.pattern.test(line.text)));
    this.times = this.shown.map(({ at }) => at);
    this.hasVisitedMatch = false;
    this.list.replaceChildren();
    this.select(this.shown.findLastIndex(({ index }) => index <= this.anchor));
    const every = Math.ceil(this.times.length / HITS_MAX);
    this.told.found(query ? this.times.filter((_, i) => i % every === 0) : []);
  }

  /** Shows only the lines of `host`, or those of all hosts if it is already the only one. */
  toggleHost({ index }) {
    this.hostFilter.value = this.hostFilter.value === String(index) ? "" : index;
    this.filter();
  }

  /** Selects the last line up to a time, unless the selected line has exactly that time. */
  follow(at) {
    if (this.shown[this.cursor]?.at === at) return;
    this.anchor = this.hosts.lines.findLastIndex((line) => line.at <= at);
    this.select(lastUpTo(this.times, at));
  }

  /** Selects `line`, and resets the filters if they hide it. */
  reveal(line) {
    if (!this.shown.includes(line)) {
      this.search.value = this.hostFilter.value = "";
      this.categories.find((box) => box.value === line.category).checked = true;
      this.filter();
    }
    this.choose(this.shown.indexOf(line));
  }

  /** Moves the selection by a number of lines. */
  step(by) { this.choose(this.cursor + by); }

  /** Visits the selected match, or the next one in the direction `by`, wrapping at the ends. */
  nextMatch(by) {
    const count = this.shown.length;
    this.choose(this.hasVisitedMatch ? (this.cursor + by + count) % count : this.cursor);
    this.hasVisitedMatch = true;
  }

  /** Selects a line on the reader's behalf, which also moves the selected time. */
  choose(position) {
    if (!this.shown.length) return;
    this.select(position);
    this.anchor = this.shown[this.cursor].index;
    this.told.selected(this.shown[this.cursor]);
  }

  /** Marks the line at `position` in `shown`, and turns to its page if necessary. */
  select(position) {
    const { list, shown } = this;
    this.cursor = Math.min(shown.length - 1, Math.max(0, position));
    const isOnPage = this.cursor >= this.first && this.cursor < this.first + list.children.length;
    if (!isOnPage) this.renderPage();
    list.querySelector("[aria-selected]")?.removeAttribute("aria-selected");
    const item = list.children[this.cursor - this.first];
    item?.setAttribute("aria-selected", "true");
    list.setAttribute("aria-activedescendant", item?.id ?? "");
    this.scrollToSelection();
  }

  /** Centers the selected line if it is out of sight. Scrolls the list, but never the page. */
  scrollToSelection() {
    const { list } = this, item = list.children[this.cursor - this.first];
    if (!item) return;
    const top = item.offsetTop - list.scrollTop;
    if (top < 0 || top + item.offsetHeight > list.clientHeight) {
      list.scrollTop = item.offsetTop - Math.max(0, list.clientHeight - item.offsetHeight) / 2;
    }
  }

  renderPage() {
    const { shown } = this;
    this.first = Math.max(0, Math.min(this.cursor - LOG_PAGE / 2, shown.length - LOG_PAGE));
    const page = shown.slice(this.first, this.first + LOG_PAGE), end = this.first + page.length;
    this.list.replaceChildren(...page.map((line) => this.renderLine(line)));
    const number = (count) => count.toLocaleString("en");
    const total = `${number(shown.length)} ${shown.length === 1 ? "line" : "lines"}`;
    const isPaged = page.length < shown.length;
    const range = isPaged ? `${number(this.first + 1)} to ${number(end)} of ` : "";
    put("log-count", [shown.length ? range + total : "No line matches."]);
    const atEnd = { "log-earlier": this.first === 0, "log-later": end === shown.length };
    for (const [id, disabled] of Object.entries(atEnd)) {
      Object.assign(document.getElementById(id), { hidden: !isPaged, disabled });
    }
  }

  renderLine({ index, at, who, category, text, isAlarming }) {
    // Splitting at a pattern with one group puts the matches at the odd positions.
    const parts = this.pattern ? text.split(this.pattern) : [text];
    const marked = parts.map((part, i) => (i % 2 ? make("mark", part) : part));
    const isOutput = category === "stdout" || category === "stderr";
    return make("li", [
      make("time", seconds(at)),
      make("bdi", plain(who, 40), { class: "who" }),
      make("span", isOutput ? category : "", { class: "stream" }),
      make("bdi", marked, { class: isOutput ? "text output" : "text" }),
    ], { id: `line-${index}`, role: "option", class: isAlarming ? "is-alarming" : "" });
  }
}
