// What tools/console/serving sends, for `tsc --checkJs`. Times are milliseconds since 1970; 0: none.

interface Route { view: string; name: string; filter: string; chosen: string; limit: string }
interface Frame {
  title: string; color: string; namespace: string; user: string; refusal: string; loaded: boolean; limited: boolean;
  trouble: string; trouble_since_ms: number; problems: Record<string, number>; unknown: Record<string, string>;
}
interface Finding {
  problem: boolean; section: string; name: string; kind: string; text: string; since_ms: number;
  key?: string; seen?: string; may?: boolean; not_silenced?: string; silence?: { author: string; reason: string; until_ms: number };
}
interface Item { name: string; findings: Finding[] }
interface List<T> { all: number; total: number; findings: Finding[]; items: T[] }
interface Process { host: string; pid: number; label: string; since_ms: number }

interface Member {
  name: string; address: string; role: string; version: string; lag: number;
  size_bytes: number; used_bytes: number; quota_bytes: number;
}
interface ListedSilence { problem: string; author: string; reason: string; until_ms: number; key: string; seen: string; may: boolean }
interface Overview {
  total: number; counts: Record<string, number>; findings: Finding[]; members: Member[]; silences: ListedSilence[];
  samples: [time_ms: number, writes: number | null, bytes: number | null, holders: number, instances: number][];
}

interface Contender extends Process {
  position: number; holds: boolean; shared: boolean; detached: boolean; broken: boolean; key: string; fence: string; lease: string;
}
interface LockItem extends Item { may: boolean; count: number; holding: number; contenders: (Contender & { expires_ms: number })[] }
interface Candidate extends Contender {
  value: string; takes_part: boolean; priority: string; last_position: string; lag: string; condition: string;
  position_stale?: boolean;
}
interface Term {
  value: string; host: string; fence: string; began_ms: number; ended_ms: number; reason: string; demoted: boolean;
  position: string;
}
interface Election extends Item {
  may: boolean; has_leader: boolean; paused: boolean; remembers: boolean; count: number; successor: string;
  candidates: Candidate[]; aside: Candidate[]; absent: Candidate[]; terms: Term[];
}
interface Permit extends Process {
  id: string; zone: string; weight: number; durable: boolean; overdue: boolean; broken: boolean; deadline_ms: number;
  key: string; seen: string;
}
interface Semaphore extends Item {
  may: boolean; seen: string; limit: string; limit_text: string; capacity: number; used: number;
  frozen: boolean; count: number; holders: Permit[];
  queue: (Process & { position: number; zone: string; weight: number })[];
  unfinished: (Process & { id: string; reason: string; paused: boolean; seen: string })[];
}
interface Run extends Process {
  number: number; attempt: number; state: string; status: number; duration_ms: number; left_out: number;
}
interface Job extends Item { last_success_ms: number; runs: Run[] }
interface Task extends Process { id: string; attempts: number; reason: string; abandoned: boolean; due_ms: number; seen?: string }
interface Queue extends Item {
  waiting: number; running: number; failed: number; workers: number; limit: number; paused: boolean;
  may: boolean; finished: number | null; retrying: number; failed_earlier: number | null;
  running_tasks: Task[]; retrying_tasks: Task[]; failed_tasks: Task[];
}

interface Zone { zone: string; cells: [id: string, state: string, marked?: boolean][] }
interface RolloutSummary extends Item {
  version: string; outcome: string; paused: boolean; fleet: number; wave: number;
  counts: Record<string, number>; obstacles: { reason: string; text: string }[];
}
interface Host {
  id: string; zone: string; state: string; held: boolean; note: string; since_ms: number;
  deadline_ms: number; seen: string; address: string; never_asked: boolean; output: string;
}
interface Rollout extends RolloutSummary {
  may: boolean; seen: string; seen_plan: string; failures: number; started_ms: number; estimated_end_ms: number;
  may_retire: boolean; success_count: number; successes: { host: string; ended_ms: number }[];
  plan: {
    waves: number[]; limit: number; zone_limit: number; soak_ms: number; failure_budget: number; windows: string[];
    keep_up: { service: string; instances: number }[]; recheck: boolean; listed: number;
  };
  window_closes: string; next_window: string; next_window_ms: number; total: number; hosts: Host[]; zones: Zone[];
}
interface Instance {
  service: string; id: string; address: string; host: string; zone: string; version: string; state: string; kept_weight: string;
  weight: number; tags: string[]; check_failure: string; overridden: boolean; reason: string; may: boolean; seen: string;
}
interface ServiceSummary extends Item { count: number; zone_count: number; counts: Record<string, number> }
interface Absent { total: number; items: Instance[] }
interface Service extends ServiceSummary { absent: Absent; total: number; instances: Instance[]; zones: Zone[] }
interface HostPage {
  name: string; error: string; may: boolean; seen: string; drained: boolean; absent: Absent; total: number; instances: Instance[];
}

interface Folder { folder: string; total: number; entries: { path: string; keys: number }[] }
interface Keys { all: number; error: string; revision: string; levels: Folder[] }
interface Version {
  version: number; revision: string; created: string; lease: string; bytes: number; cut: boolean; value: string;
}
interface Versions { versions: Version[]; end: "more" | "first" | "compacted"; next: string }

interface Action { kind: string; name: string; target?: string; key?: string; value?: string; seen: string }
interface Field { name: "value" | "reason"; label: string; value?: string; required?: boolean }
interface Question {
  action: Action; verb: string; title: string; text: string; done: string; dangerous?: boolean;
  field?: Field | Field[];
}

interface VNode { tag: string; props: Record<string, unknown>; children: (VNode | string)[] }
type Child = VNode | string | number | false | null | undefined | Child[];
