import { isMacOs } from "../os.ts";

/**
 * What to do if macOS keeps the daemon from a directory, with `EPERM`. A program in Terminal has Terminal's permissions for
 * Documents, Desktop, Downloads and external disks, but a launchd agent has only those of its own executable.
 */
export const filePrivacyAdvice = isMacOs
  ? `if macOS blocks the daemon from Documents, Desktop, Downloads or an external disk, add ${process.execPath} in System Settings > Privacy & Security > Full Disk Access, or run the daemon in Terminal`
  : undefined;
