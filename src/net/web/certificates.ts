/** The certificates that `wss://` trusts: Node's, those of NODE_EXTRA_CA_CERTS, and the system's. */
import { execFile } from "node:child_process";
import { readFile } from "node:fs/promises";
import tls from "node:tls";
import { promisify } from "node:util";
import { raceSignal } from "../../core/concurrency.ts";
import { netLimits } from "../limits.ts";
import { nodeProgram } from "../../host/platform/node-program.ts";

/** `lacks` says which certificates could not be included. */
export type Trust = {
  readonly secureContext: tls.SecureContext;
  readonly lacks: readonly string[];
};

type Source = { readonly certificates: readonly string[] } | { readonly lack: string };

const unfinished: Source = { lack: "the system's certificates are still being read" };
/** Read on first use, since that takes time and memory. */
let reading: Promise<Source> | undefined;
let cached: { readonly system: Source; readonly path: string; readonly trust: Trust } | undefined;

/** If the system's certificates are slow to read, they count from a later dial on. */
export async function trustedCertificates(): Promise<Trust> {
  reading ??= readSystemCertificates().then(
    (certificates) => ({ certificates }),
    () => ({ lack: "the system's certificates cannot be read" }),
  );
  const patience = AbortSignal.timeout(netLimits.certificatesWaitMs);
  const system = await raceSignal(reading, patience).catch(() => unfinished);
  // Node reads this variable only when it starts, and `coterie restart` sets it afterwards.
  const path = process.env["NODE_EXTRA_CA_CERTS"] ?? "";
  if (cached?.system === system && cached.path === path) return cached.trust;
  const sources = [system, await readExtraCertificates(path)];
  const added = sources.flatMap((source) => ("lack" in source ? [] : source.certificates));
  const ca = [...new Set([...tls.getCACertificates("default"), ...added])];
  const lacks = sources.flatMap((source) => ("lack" in source ? source.lack : []));
  cached = { system, path, trust: { secureContext: tls.createSecureContext({ ca }), lacks } };
  return cached.trust;
}

async function readExtraCertificates(path: string): Promise<Source> {
  try {
    return { certificates: path === "" ? [] : [await readFile(path, "utf8")] };
  } catch {
    return { lack: "the file in NODE_EXTRA_CA_CERTS cannot be read" };
  }
}

/**
 * The call can block for 40 s on macOS, and throws on Windows if one certificate is malformed (nodejs/node#63313, #61636). It runs in a
 * process, since a thread that is blocked would also delay the daemon's exit.
 */
async function readSystemCertificates(): Promise<string[]> {
  const script = 'JSON.stringify(require("node:tls").getCACertificates("system"))';
  const { stdout } = await promisify(execFile)(nodeProgram(), ["--print", script], {
    env: { ...process.env, NODE_OPTIONS: "" },
    timeout: netLimits.certificatesReadMs,
    maxBuffer: netLimits.certificatesBytesMax,
    windowsHide: true,
  });
  return JSON.parse(stdout) as string[];
}
