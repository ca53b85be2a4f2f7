import { HashThread } from "../../../../src/features/files/transfer/verify.ts";

/** Shared by all tests of a process; its thread does not keep the process running. */
export const hasher = new HashThread();
