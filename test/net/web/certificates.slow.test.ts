import { writeFileSync } from "node:fs";
import { join } from "node:path";
import tls from "node:tls";
import { afterEach, expect, test, vi } from "vitest";
import type * as Certificates from "../../../src/net/web/certificates.ts";
import { certificate } from "../../support/certificate.ts";
import { needsLinux } from "../../support/skipping.ts";
import { temporaryFolder } from "../../support/temporary-folder.ts";

const { execPath } = process;
afterEach(() => {
  process.execPath = execPath;
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** Loads a private copy of the module, which caches the certificates. */
async function load(name: string) {
  const copy = `../../../src/net/web/certificates.ts?${name}`;
  return ((await import(copy)) as typeof Certificates).trustedCertificates;
}

function fileWith(text: string): string {
  const path = join(temporaryFolder(), "file");
  writeFileSync(path, text, { mode: 0o755 });
  return path;
}

test("the system's certificates are trusted, even if they come late", async (context) => {
  needsLinux(context);
  const created = vi.spyOn(tls, "createSecureContext");
  const gate = join(temporaryFolder(), "gate");
  vi.stubEnv("SSL_CERT_FILE", fileWith(certificate));
  process.execPath = fileWith(
    `#!/bin/sh\nfor i in $(seq 600); do [ -e '${gate}' ] && exec '${execPath}' "$@"; sleep 0.1; done`,
  );
  const trusted = await load("late");
  expect(await trusted()).toMatchObject({ lacks: [expect.stringContaining("still being read")] });
  writeFileSync(gate, "");
  await expect.poll(async () => (await trusted()).lacks).toEqual([]);
  const withSystem = created.mock.calls.map(([options]) => String(options?.ca));
  expect(withSystem.some((ca) => ca.includes(certificate.trim().split("\n")[1]!))).toBe(true);
});

test("if they cannot be read, Node's own count, and a file that is named later", async () => {
  const created = vi.spyOn(tls, "createSecureContext");
  process.execPath = fileWith("#!/bin/sh\nexit 1");
  vi.stubEnv("NODE_EXTRA_CA_CERTS", join(temporaryFolder(), "missing"));
  const trusted = await load("broken");
  expect((await trusted()).lacks.join()).toMatch(/system's .* cannot be read.*NODE_EXTRA_CA_CERTS/);
  vi.stubEnv("NODE_EXTRA_CA_CERTS", fileWith(certificate));
  await trusted();
  expect(created).toHaveBeenLastCalledWith({
    ca: [...new Set(tls.getCACertificates("default")), certificate],
  });
});
