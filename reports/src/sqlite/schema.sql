-- The schema of `zabsim report --format sqlite`. Columns that end in _us or _ms are in virtual
-- time, except for wall_ms. Timestamps count from the start of the run.
--
-- A zxid is a signed integer, as on the wire, so it is negative from epoch 2147483648 on. Its epoch
-- is zxid >> 32, and its counter is zxid & 0xffffffff.

PRAGMA user_version = 1;

-- The reported run, or each run of a campaign.
CREATE TABLE runs (
    -- Written by zabsim. SQLite stores this comment, which marks the file as an export.
    run           INTEGER PRIMARY KEY,
    scenario      TEXT NOT NULL,     -- its name; in a campaign, the name or path as passed
    seed          TEXT NOT NULL,     -- 0x and 16 digits
    source        TEXT NOT NULL,     -- the commit, or the version
    verdict       TEXT NOT NULL,     -- pass, fail, stuck, diverged, crashed, undecided, hung
    as_expected   INTEGER NOT NULL,  -- 1: as the scenario expects
    trace_hash    TEXT NOT NULL,
    events        INTEGER NOT NULL,
    virtual_ms    INTEGER NOT NULL,
    wall_ms       REAL NOT NULL,     -- a campaign records whole milliseconds
    ops           INTEGER NOT NULL,  -- client operations that got a response
    reproduce     TEXT NOT NULL      -- the command that reproduces the run
);

-- The violation of each failed run. A campaign does not record a violation that its scenario
-- expects, so only the export of a single run has a row for it.
CREATE TABLE violations (
    run           INTEGER NOT NULL REFERENCES runs,
    check_name    TEXT NOT NULL,
    fingerprint   TEXT NOT NULL,     -- the same for runs that fail in the same way
    phase         TEXT NOT NULL,     -- the ZAB phase at the violation
    message       TEXT NOT NULL,
    at_ms         INTEGER,           -- NULL if the run has no rows in `events`
    step          INTEGER            -- the last step involved in or preceding the violation
);

-- How often each run reached each coverage mark.
CREATE TABLE probes (
    run           INTEGER NOT NULL REFERENCES runs,
    mark          TEXT NOT NULL,
    count         INTEGER NOT NULL,
    PRIMARY KEY (run, mark)
) WITHOUT ROWID;

-- The time from each fault to the next acknowledged write, and each period without a leader.
CREATE TABLE waits (
    run           INTEGER NOT NULL REFERENCES runs,
    after         TEXT NOT NULL,     -- the kind of the fault, or 'no leader'
    ms            INTEGER NOT NULL
);

-- The remaining tables cover only saved runs. A campaign saves one run per distinct failure.

-- Client operations.
CREATE TABLE operations (
    run           INTEGER NOT NULL REFERENCES runs,
    id            INTEGER NOT NULL,  -- the call ID in history.jsonl
    client        TEXT NOT NULL,     -- c1
    session       TEXT NOT NULL,
    kind          TEXT NOT NULL,
    path          TEXT,
    asked         TEXT NOT NULL,     -- the request, in scenario syntax
    asked_us      INTEGER NOT NULL,
    answered_us   INTEGER,
    outcome       TEXT NOT NULL,     -- ok, failed, unknown, open
    answer        TEXT NOT NULL,
    zxid          INTEGER,
    PRIMARY KEY (run, id)
) WITHOUT ROWID;

-- Every znode, from its creation to its deletion.
CREATE TABLE znodes (
    run           INTEGER NOT NULL REFERENCES runs,
    path          TEXT NOT NULL,
    created_zxid  INTEGER NOT NULL,
    modified_zxid INTEGER NOT NULL,  -- the last data change
    deleted_zxid  INTEGER,
    version       INTEGER NOT NULL,  -- how often its data was replaced
    owner         TEXT,              -- the session of an ephemeral
    data          BLOB,              -- at the end
    PRIMARY KEY (run, path, created_zxid)
) WITHOUT ROWID;

-- Every input that a process handled, every role change and every fault.
CREATE TABLE events (
    run           INTEGER NOT NULL REFERENCES runs,
    step          INTEGER,           -- NULL for role changes and faults
    at_us         INTEGER NOT NULL,
    who           TEXT NOT NULL,     -- s1, c1, -- for the simulator
    kind          TEXT NOT NULL,     -- message, disk, timer, stage, link, program, process, role, fault
    name          TEXT NOT NULL,     -- PROPOSAL, sync, leading, crash
    detail        TEXT NOT NULL,
    peer          TEXT,              -- the message's sender
    sent_us       INTEGER,           -- when the message was sent or the disk operation began
    zxid          INTEGER,           -- the transaction that the message refers to
    cause         INTEGER            -- the step that led to it
);
CREATE INDEX events_by_run ON events (run, at_us);

-- Runs that were too long to record in full. `events` has their steps only between these times.
-- Their roles, faults, operations and znodes are complete.
CREATE TABLE partial_runs (
    run           INTEGER PRIMARY KEY REFERENCES runs,
    from_us       INTEGER NOT NULL,
    until_us      INTEGER NOT NULL
);
