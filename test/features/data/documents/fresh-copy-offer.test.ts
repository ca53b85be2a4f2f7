/** The offer of fresh copies, against a daemon that is only described. */
import { afterEach, expect, test, vi } from "vitest";
import type { CommandContext } from "../../../../src/cli/context.ts";
import { CoterieError } from "../../../../src/core/errors.ts";
import { offerFreshCopies } from "../../../../src/features/safety/deleted-text/offer.ts";
import { systemClock } from "../../../../src/host/system.ts";

afterEach(() => void vi.restoreAllMocks());

type Input = { ns: string; key: string; query: { after?: string } };

/** Each page of the search takes a second, and has one document. Bob is online, and Cat is not. */
function described({ pages = 1, broken = "", outcome = "synced" }) {
  let nowMs = 0;
  vi.spyOn(systemClock, "monotonicMs").mockImplementation(() => nowMs);
  const copied: string[] = [];
  const holders = ["bob", "cat"].map((name) => ({ name, peerId: name }));
  const request = async (route: string, { ns, key, query }: Input): Promise<unknown> => {
    if (broken === (key ?? ns)) throw new CoterieError("REFUSED", "no access");
    if (route === "GET /v1/members") return { members: holders.slice(0, 1) };
    if (route === "GET /v1/copies") return { data: [{ members: holders }] };
    if (route.endsWith("/refresh")) return { stamp: String(copied.push(key)) };
    nowMs += 1_000;
    const page = Number(query.after ?? 0) + 1;
    return { keys: [`${page}`], next: page < pages ? `${page}` : null };
  };
  const call = {
    client: { request, stream: () => [{ outcome }] },
    io: { stdin: {}, stderr: {} },
    out: { noteUnlessJson() {} },
    commandLine: String,
  } as unknown as CommandContext;
  const offer = async (freshDocs?: boolean) =>
    (await offerFreshCopies(call, async () => ["@hr"], { freshDocs })).deletedText;
  return { offer, copied };
}

test("a long search ends in time, says so, and copies nothing", async () => {
  const { offer, copied } = described({ pages: 9 });
  expect([await offer(), copied]).toMatchObject([
    { remaining: { length: 3 }, unchecked: [{ reason: "the search ended after 3 s" }] },
    [],
  ]);
});

test.each([
  ["synced", ["cat"]],
  ["timeout", ["bob", "cat"]],
])(
  "--fresh-docs copies all documents, and after %s names %j as behind",
  async (outcome, behind) => {
    const { offer } = described({ pages: 9, outcome });
    expect(await offer(true)).toMatchObject({ refreshed: { length: 9 }, behind });
  },
);

test("--fresh-docs fails unless every document is checked and copied", async () => {
  const unreadable = described({ broken: "@hr" });
  expect(await unreadable.offer()).toMatchObject({ unchecked: [{ reason: "no access" }] });
  await expect(unreadable.offer(true)).rejects.toThrow("@hr cannot be checked");
  const { offer, copied } = described({ pages: 3, broken: "2" });
  await expect(offer(true)).rejects.toThrow('no fresh copy was made of "2" in @hr: no access');
  expect(copied).toEqual(["1", "3"]);
});
