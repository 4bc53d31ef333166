/** The JSON between the page and the back end. Times are ms since 1970; zxids and session ids are hex strings. */

/** The answer to `hello`. Before a required login it names no ensemble. */
export interface Hello {
  readonly isAdmitted: boolean;
  /** The console is part of an application. It has no login of its own, and no view of the servers. */
  readonly isMounted?: boolean;
  readonly user: string | undefined;
  readonly needsPassword: boolean;
  /** What the login form offers as the identity in ZooKeeper. */
  readonly schemes: readonly Scheme[];
  readonly allowsWrites: boolean;
  readonly roots: readonly string[];
  readonly ensembles: readonly string[];
}

/** Names the process of a mounted console: in an answer the one that sends it, in a request the one that shall. */
export const INSTANCE_HEADER = 'console-instance';

export type Scheme = 'none' | 'sasl' | 'digest';

/** What a page shows of one ensemble. Each poll repeats it, so a restarted back end needs nothing else. */
export interface Query {
  readonly open: readonly string[];
  readonly recipes?: { readonly filter: string; readonly kind: string; readonly from: number; readonly count: number };
  /** The first row of the tree to send. */
  readonly rowsFrom?: number;
  readonly selected?: string;
  readonly revealsSecrets?: boolean;
  /** The tag of the value that the page has already. */
  readonly valueTag?: string;
  /** The list to read for the selected recipe. */
  readonly contents?: ContentsQuery;
  /** The tag of the contents that the page has already. */
  readonly contentsTag?: string;
  /** How often the user has asked to read the contents again. */
  readonly refreshes?: number;
  readonly wantsMatches?: boolean;
  /** The cursor of the last report that the page has got. */
  readonly cursor?: string;
}

export const TREE_ROWS_MAX = 160;
export const CONTENTS_PAGE_SIZE = 25;

export interface ContentsQuery {
  /** Such as `failed`, for a kind with several lists. */
  readonly state: string;
  /** Unless it is empty, only the entry with this id is read, and with all its data. */
  readonly id: string;
  readonly from: number;
  /** The id of a {@link JobGroup}, whose jobs are listed in place of the state's. */
  readonly group?: string;
}

export interface Report {
  readonly now: number;
  readonly cursor: string;
  readonly isConnected: boolean;
  /** Why there is no connection. The rest of the report is then the last known state. */
  readonly outage: string | undefined;
  readonly ensemble: EnsembleStatus;
  readonly recipes: RecipeList;
  /** Of all known recipes. Only for a query with `recipes`. */
  readonly attention?: Attention | undefined;
  readonly tree: TreeWindow | undefined;
  readonly selected: Selected | undefined;
  readonly search: SearchStatus | undefined;
  /** Since the query's cursor. */
  readonly changes: readonly Change[];
  readonly changesPerSecond: number;
}

export interface Recipe<Details = unknown> {
  readonly path: string;
  /** The name of a kind in `kind/table.ts`. */
  readonly kind: string;
  /** Such as `LeaderLatch`. */
  readonly variant: string;
  /** The znodes allow another reading, so the path's name or the data's shape decided. */
  readonly isGuess?: boolean;
  /** The number of leaders, holders, instances, or queue items in progress. */
  readonly active: number;
  /** The number of waiting processes, or of queue items. */
  readonly waiting: number;
  /** The first active and the first waiting members. A queue lists its oldest items. */
  readonly members: readonly Member[];
  /** A counter's value, a barrier's state, or a semaphore's limit. */
  readonly value?: string;
  /** The latest change that the znodes date. */
  readonly changedAt?: number;
  /** When a queue's oldest item was put. */
  readonly oldestAt?: number | undefined;
  /** Running totals: added and removed items or contenders, or a counter's writes. */
  readonly totals?: { readonly added: number; readonly removed: number };
  readonly trend?: { readonly added: number; readonly removed: number; readonly values: readonly number[] };
  /** What only this kind has. Its module defines the type. */
  readonly details?: Details;
  /** Why the details can't be read. */
  readonly problem?: string | undefined;
  readonly troubles?: readonly Trouble[];
}

/** Something that needs attention. */
export interface Trouble {
  /** Scripts may rely on it. */
  readonly code:
    | 'no-workers'
    | 'failed-jobs'
    | 'long-job'
    | 'no-instances'
    | 'failing-schedule'
    | 'late-schedule'
    | 'long-run'
    | 'long-lock'
    | 'unowned-keys';
  /** `error`: work is not being done. `hint`: no alarm yet, because a deployment looks the same for a moment. */
  readonly level: Problem['level'];
  readonly text: string;
  /** A healthy recipe may look like this for so long. Whoever sees it last longer has seen an error. */
  readonly graceMs?: number;
  /** The list of the recipe that shows it, such as `failed`. */
  readonly state?: string;
}

export interface Attention {
  /** The problems of the servers, errors first. It has no hints. */
  readonly servers: readonly Problem[];
  /** The first ones, errors first. It has no hints. */
  readonly troubles: readonly (Trouble & Pick<Recipe, 'path' | 'kind'>)[];
  /** Of both lists, with what they leave out. */
  readonly total: number;
  /** The number of recipes that could not be judged. */
  readonly unreadable: number;
  /** The first look at all recipes and servers is not over. */
  readonly isChecking: boolean;
  /** How far the console's clock is ahead of the servers', as far as it knows. */
  readonly clockAheadMs: number;
}

export interface Member {
  readonly path: string;
  readonly label: string;
  readonly isActive: boolean;
  readonly note?: string | undefined;
  readonly session?: string | undefined;
  readonly address?: string | undefined;
  readonly joinedAt?: number | undefined;
  /** Known only if the console saw the member take over. */
  readonly activeSince?: number | undefined;
}

export interface RecipeList {
  readonly shown: readonly Recipe[];
  readonly matching: number;
  /** By kind, in the order of the cards. */
  readonly counts: Readonly<Record<string, number>>;
  /** The tree is small, so all of it is searched again and again. */
  readonly coversTree: boolean;
  /** Some closed folders that may hold more recipes. */
  readonly unopened: readonly string[];
  /** Where the console could not look, and why. */
  readonly omissions: readonly string[];
  readonly isLoading: boolean;
}

export interface TreeWindow {
  readonly total: number;
  readonly from: number;
  readonly rows: readonly TreeRow[];
  readonly selectedIndex: number | undefined;
}

export interface TreeRow {
  readonly path: string;
  readonly depth: number;
  /** From 1, among its siblings. */
  readonly position: number;
  readonly siblings: number;
  readonly children: number | undefined;
  readonly isEphemeral: boolean;
  readonly problem: string | undefined;
  readonly recipe: string | undefined;
}

export interface Selected {
  readonly path: string;
  readonly problem: string | undefined;
  readonly stat: ZnodeStat | undefined;
  readonly recipe: Recipe | undefined;
  readonly valueTag: string | undefined;
  /** Left out if the query had this tag. */
  readonly value: Value | undefined;
  /** Undefined until the first read is over. */
  readonly contents: ContentsReport | undefined;
  readonly jobSearch?: JobSearchStatus | undefined;
}

export interface ContentsReport<Contents = unknown> {
  readonly query: ContentsQuery;
  readonly tag: string;
  /** Its kind defines the type. Left out if the query had this tag. */
  readonly value: Contents | undefined;
  readonly secrets: Content['secrets'];
  readonly problem: string | undefined;
  readonly readAt: number;
  /** The time until the next read. It is long for long lists. */
  readonly pauseMs: number;
}

/** A job's or an item's data, ready to be shown. */
export interface Payload {
  /** `large`: too large for this view. `secret`: nothing of it may be shown. Both have no text. */
  readonly form: 'text' | 'hex' | 'large' | 'secret';
  readonly text: string;
  /** As stored. */
  readonly bytes: number;
  readonly isCut: boolean;
  readonly isUnzipped: boolean;
}

export interface ZnodeStat {
  readonly czxid: string;
  readonly mzxid: string;
  readonly createdAt: number;
  readonly changedAt: number;
  readonly version: number;
  readonly bytes: number;
  readonly children: number;
  readonly owner: string | undefined;
}

export interface Content {
  readonly base64: string;
  /** With hidden secrets, `base64` has the masked text, or nothing. */
  readonly secrets: 'none' | 'hidden' | 'shown';
  /** Base64, for gzip and zlib data. */
  readonly unzipped?: string;
  readonly unzipProblem?: string;
}

export interface Value extends Content {
  readonly mzxid: string;
  readonly acl: readonly string[];
}

export interface SearchStatus {
  readonly path: string;
  readonly text: string;
  readonly state: 'running' | 'done' | 'stopped';
  readonly visited: number;
  readonly total: number | undefined;
  readonly unreadable: number;
  readonly recipes: number;
  /** Recipes whose insides were left out. */
  readonly sealed: number;
  readonly matching: number;
  readonly matches: readonly string[];
}

export const JOB_STATES = ['waiting', 'delayed', 'dependent', 'running', 'failed', 'done'] as const;
export type JobState = (typeof JOB_STATES)[number];

export interface JobSearchStatus extends Pick<SearchStatus, 'path' | 'state' | 'visited' | 'total'> {
  /** Undefined if it only groups the failed jobs. */
  readonly text: string | undefined;
  readonly startedAt: number;
  /** Why it has stopped, unless the user did that. */
  readonly problem: string | undefined;
  readonly groups: readonly JobGroup[];
}

/** The matches of one state, or the failed ones with one kind of error. */
export interface JobGroup {
  readonly id: string;
  readonly state: JobState;
  readonly error: string | undefined;
  readonly count: number;
  /** When its jobs ended, or else were added. */
  readonly firstAt: number;
  readonly lastAt: number;
}

export interface Change {
  readonly at: number;
  readonly topic: 'recipe' | 'znode' | 'ensemble';
  readonly path?: string | undefined;
  readonly text: string;
  readonly by?: string | undefined;
}

export interface EnsembleStatus {
  /** Errors first. */
  readonly problems: readonly Problem[];
  readonly servers: readonly ServerStatus[];
  /** Why a member could be down without a problem here. */
  readonly blindSpot?: string | undefined;
  readonly requestsPerSecond?: number | undefined;
  readonly writesPerSecond?: number | undefined;
}

export interface Problem {
  readonly level: 'error' | 'warning' | 'hint';
  readonly text: string;
  /** Set if a busy, healthy server may have this problem for a moment. It stays the same while the figures change. */
  readonly peak?: string;
}

export interface ServerStatus {
  readonly address: string;
  /** The server's mode, `not serving` or `unreachable`. */
  readonly role: string;
  readonly failure?: string | undefined;
  readonly refusedWords: readonly string[];
  readonly version?: string | undefined;
  readonly zxid?: string | undefined;
  readonly figures: Readonly<Partial<Record<Figure, number | undefined>>>;
}

export type Figure =
  | 'lag'
  | 'latencyMs'
  | 'latencyMaxMs'
  | 'outstanding'
  | 'received'
  | 'connections'
  | 'sessions'
  | 'watches'
  | 'znodes'
  | 'diskBytes'
  | 'uptimeMs'
  | 'openFiles'
  | 'openFilesMax'
  | 'voters'
  | 'syncedFollowers'
  | 'syncedObservers';

/** The zxids name the znode as the user saw it. If it differs now, the edit is refused. */
export type Edit =
  | { readonly kind: 'create'; readonly path: string; readonly base64: string }
  | { readonly kind: 'set'; readonly path: string; readonly base64: string; readonly mzxid: string }
  | { readonly kind: 'delete'; readonly path: string; readonly czxid: string }
  | { readonly kind: 'import'; readonly path: string; readonly file: string; readonly overwrites: boolean };

/** A write that a kind of recipe offers, such as the retry of a job. */
export interface Action {
  readonly kind: 'action';
  /** Of the recipe. */
  readonly path: string;
  readonly name: string;
  /** The entry, and its state as the user saw it. An action on the whole recipe may use them as arguments. */
  readonly id: string;
  readonly state: string;
}

/** What the user confirms: the answer to `plan`, and to a `write` that would do more than was confirmed. */
export interface Question {
  readonly effects: readonly string[];
  /** Goes back with the `write`. */
  readonly scope: string;
}

/** The status of a refused save: the data is no longer that which the user saw. */
export const CONFLICT_STATUS = 412;

/** Ends a refusal. The page replaces it if the answer to an earlier attempt was lost. */
export const NOTHING_WRITTEN = 'Nothing was written.';
