/**
 * Errors with stable codes. A `CoterieError` keeps its code and message across threads, logs, the API and the CLI; the code
 * alone determines the HTTP status and the exit code.
 */

/** Exit codes of the CLI: 0 ok, 1 error, 2 usage, 3 daemon not running, 4 timed out, 5 partially done, 6 refused, 7 no majority. */
export const exitCodes = {
  ok: 0,
  error: 1,
  usage: 2,
  notRunning: 3,
  timeout: 4,
  partial: 5,
  refused: 6,
  noQuorum: 7,
} as const;

type ErrorCodeInfo = { readonly http: number; readonly exit: number };

/** All codes with their HTTP status and exit code. Codes are never renamed or reused. */
export const errorCodes = {
  // usage and configuration
  USAGE: { http: 400, exit: 2 },
  BAD_CONFIG: { http: 400, exit: 2 },
  BAD_REQUEST: { http: 400, exit: 2 },
  BAD_KEY: { http: 400, exit: 2 },
  BAD_VALUE: { http: 400, exit: 2 },
  BAD_NAMESPACE: { http: 400, exit: 2 },
  BAD_TICKET: { http: 400, exit: 2 },
  TOO_LARGE: { http: 413, exit: 2 },
  UNSUPPORTED_TYPE: { http: 415, exit: 2 },
  NOT_FOUND: { http: 404, exit: 1 },
  /** The request expects another state than the current one. */
  CONFLICT: { http: 409, exit: 1 },
  /** The data no longer has the etag that the request names in `ifMatch`. Nothing was written. */
  CHANGED: { http: 412, exit: 1 },
  NO_ROUTE: { http: 404, exit: 1 },
  // the daemon and its data directory
  NOT_RUNNING: { http: 503, exit: 3 },
  ALREADY_RUNNING: { http: 409, exit: 1 },
  NOT_INITIALISED: { http: 409, exit: 1 },
  ALREADY_INITIALISED: { http: 409, exit: 1 },
  BAD_IDENTITY: { http: 500, exit: 1 },
  /** The passphrase of the node is missing or wrong. */
  BAD_PASSPHRASE: { http: 403, exit: 6 },
  BAD_DATA_DIR: { http: 500, exit: 1 },
  BAD_RUNTIME: { http: 500, exit: 1 },
  NO_ADDRESS: { http: 500, exit: 1 },
  SHUTTING_DOWN: { http: 503, exit: 1 },
  // storage
  STORE_FULL: { http: 507, exit: 1 },
  STORE_READ_ONLY: { http: 507, exit: 1 },
  STORE_FAILED: { http: 500, exit: 1 },
  /** Files of the data directory were deleted, moved or replaced while the node was running. */
  STORE_LOST: { http: 500, exit: 1 },
  STORE_DAMAGED: { http: 500, exit: 1 },
  STORE_VERSION: { http: 500, exit: 1 },
  BAD_BACKUP: { http: 400, exit: 1 },
  // files
  FILES_QUOTA: { http: 507, exit: 1 },
  /** The block does not match its CID, or uses an unsupported codec or hash. */
  BAD_BLOCK: { http: 400, exit: 1 },
  /** The blocks do not form a file or folder within the limits. */
  BAD_DAG: { http: 400, exit: 1 },
  /** The path cannot be added, or cannot be written. */
  BAD_FILE: { http: 400, exit: 1 },
  FILE_CHANGED: { http: 409, exit: 1 },
  // state
  BAD_FORMAT: { http: 400, exit: 1 },
  BAD_SIGNATURE: { http: 400, exit: 1 },
  OVERFLOW: { http: 409, exit: 1 },
  STATE_QUOTA: { http: 507, exit: 1 },
  BAD_CURSOR: { http: 410, exit: 1 },
  OVERLOADED: { http: 429, exit: 1 },
  // shared files
  /** The bytes on disk or from a provider do not match their hash. */
  CORRUPT: { http: 502, exit: 1 },
  // access
  REFUSED: { http: 403, exit: 6 },
  FAULTS_DISABLED: { http: 403, exit: 6 },
  WRONG_NETWORK: { http: 409, exit: 6 },
  // decisions that need a majority
  /** Too few voters answered. Nothing was changed. */
  NO_QUORUM: { http: 503, exit: 7 },
  /** The change may have taken effect, or may still do so. */
  UNKNOWN: { http: 504, exit: 4 },
  // network and time
  UNREACHABLE: { http: 502, exit: 1 },
  TIMEOUT: { http: 504, exit: 4 },
  /** No lender took a job within its queue timeout. */
  NO_LENDER: { http: 504, exit: 4 },
  ABORTED: { http: 499, exit: 1 },
  /** A client would take 207 for a success. */
  PARTIAL: { http: 409, exit: 5 },
  /** An expectation or a command in a testnet scenario failed. */
  SCENARIO_FAILED: { http: 500, exit: 1 },
  /** A test found no failure, but observed too little to count as a pass. */
  INCONCLUSIVE: { http: 500, exit: 1 },
  INTERNAL: { http: 500, exit: 1 },
} as const satisfies Record<string, ErrorCodeInfo>;

export type ErrorCode = keyof typeof errorCodes;

/** The body of an error response: `{"error": {...}}`. */
export type ErrorBody = {
  readonly code: ErrorCode;
  readonly message: string;
  readonly hint?: string;
};

/** An error with a stable code, a one-line message and an optional hint. */
export class CoterieError extends Error {
  override readonly name = "CoterieError";
  readonly code: ErrorCode;
  /** What the user should do next: one sentence without a full stop. */
  readonly hint: string | undefined;

  constructor(code: ErrorCode, message: string, options: { hint?: string; cause?: unknown } = {}) {
    super(message, options.cause === undefined ? undefined : { cause: options.cause });
    this.code = code;
    this.hint = options.hint;
  }

  toBody(): ErrorBody {
    return this.hint === undefined
      ? { code: this.code, message: this.message }
      : { code: this.code, message: this.message, hint: this.hint };
  }
}

/** False for codes of newer versions. */
export function isErrorCode(code: unknown): code is ErrorCode {
  return typeof code === "string" && Object.hasOwn(errorCodes, code);
}

/** Returns the error itself if it has a code; wraps others as `INTERNAL` with the original as `cause`. */
export function toCoterieError(error: unknown): CoterieError {
  if (error instanceof CoterieError) return error;
  // A plugin may have its own copy of this class.
  if (error instanceof Error && error.name === "CoterieError") {
    const { code, message, hint } = error as CoterieError;
    if (isErrorCode(code)) return new CoterieError(code, message, hint ? { hint } : {});
  }
  const message = error instanceof Error ? error.message : String(error);
  return new CoterieError("INTERNAL", message === "" ? "unknown error" : message, { cause: error });
}

/** Codes of protocol violations by a peer, for which it is penalized; other errors may be ours or the network's. */
const protocolErrorCodes: readonly ErrorCode[] = ["BAD_FORMAT", "TOO_LARGE", "REFUSED"];

/** Throws `REFUSED` for a well-formed frame that the protocol does not allow at this point. */
export function protocolError(reason: string): never {
  throw new CoterieError("REFUSED", reason);
}

export function isProtocolError(code: ErrorCode | undefined): boolean {
  return code !== undefined && protocolErrorCodes.includes(code);
}

/** A path for a message: in quotes, with control characters escaped, and with Windows' backslashes as they are. */
export function quotePath(path: string): string {
  return JSON.stringify(path).replaceAll("\\\\", "\\");
}
