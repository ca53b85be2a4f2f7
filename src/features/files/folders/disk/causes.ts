import { errnoOf } from "../../../../host/files.ts";

/**
 * The code of a path's problem, where a decision depends on it. `unsupported`: folders cannot carry
 * what is there, such as a socket or a link that leads out.
 */
export type Cause =
  | "caseTwin"
  | "changing"
  | "damaged"
  | "database"
  | "denied"
  | "diskFull"
  | "ioError"
  | "lateWrite"
  | "quota"
  | "unsupported"
  | "unwritable";

/** `EPERM` has no code, since Windows also reports it for a file that is briefly in use. */
export function causeOf(error: unknown): Cause | undefined {
  const errno = errnoOf(error);
  if (errno === "ENOSPC" || errno === "EDQUOT") return "diskFull";
  if (errno === "EROFS") return "unwritable";
  if (errno === "EIO") return "ioError";
  return errno === "EACCES" ? "denied" : undefined;
}
