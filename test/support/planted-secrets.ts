/** Searches files and the answers of a daemon for secrets that a test has planted. */
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { get } from "node:http";
import { buffer } from "node:stream/consumers";
import { expect } from "vitest";
import { ifPresent } from "../../src/host/files.ts";
import { filesUnder } from "../features/files/keepers/group.ts";

export const secret = (): string => randomBytes(16).toString("hex");

/** Raw, in hexadecimal, and in base64 at each of the three alignments. */
function spellingsOf(planted: string | Uint8Array): Buffer[] {
  const bytes = Buffer.from(planted);
  const hex = bytes.toString("hex");
  const base64 = [0, 1, 2].flatMap((skip) =>
    (["base64", "base64url"] as const).map((form) =>
      bytes.subarray(skip).toString(form).slice(0, -4),
    ),
  );
  return [bytes, ...[hex, hex.toUpperCase(), ...base64].map((text) => Buffer.from(text))];
}

export function foundIn(
  places: readonly Buffer[],
  planted: Record<string, string | Uint8Array>,
): string[] {
  return Object.keys(planted).filter((what) =>
    spellingsOf(planted[what]!).some((spelling) => places.some((each) => each.includes(spelling))),
  );
}

/** A running daemon may rename a temporary file meanwhile. */
export const namesAndContents = (directory: string): Buffer[] =>
  filesUnder(directory).flatMap((path) => [
    Buffer.from(path),
    ifPresent(() => readFileSync(path), Buffer.alloc(0)),
  ]);

/** Resolves with the body. That of a stream is what has arrived in its first second. */
function answerTo(socketPath: string, path: string): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    const request = get({ socketPath, path, agent: false }, (response) => {
      if (response.headers["content-length"] !== undefined) return resolve(buffer(response));
      const chunks: Buffer[] = [];
      response.on("data", (chunk: Buffer) => chunks.push(chunk));
      response.on("error", () => undefined); // The timer below has ended it.
      response.on("close", () => resolve(Buffer.concat(chunks)));
      setTimeout(() => request.destroy(), 1_000);
    });
    request.on("error", reject);
  });
}

/** Asks every GET route, with each of these values for each of its parameters. */
export async function allAnswers(
  socketPath: string,
  values: Record<string, string[]>,
): Promise<Buffer[]> {
  const { paths } = JSON.parse(String(await answerTo(socketPath, "/v1/openapi.json")));
  const expand = (path: string): string[] => {
    const [parameter, name] = /\{(\w+)\}/.exec(path) ?? [];
    if (parameter === undefined) return [path];
    return (values[name!] ?? ["notes"]).flatMap((value) =>
      expand(path.replace(parameter, encodeURIComponent(value))),
    );
  };
  const routes = Object.keys(paths).filter((path) => "get" in paths[path]);
  expect(routes).toContain("/v1/keepers");
  const answers: Buffer[] = [];
  for (const route of routes)
    answers.push(...(await Promise.all(expand(route).map((path) => answerTo(socketPath, path)))));
  return answers;
}
