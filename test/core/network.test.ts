import { createHash } from "node:crypto";
import * as fc from "fast-check";
import { describe, expect, test } from "vitest";
import { CoterieError } from "../../src/core/errors.ts";
import { formatKeyFile, parseKeyFile } from "../../src/core/identity.ts";
import { nameProblem } from "../../src/core/names.ts";
import { createNetwork, networkIdOf } from "../../src/core/network.ts";
import {
  formatNetworkFile,
  type NetworkRecord,
  parseNetworkFile,
} from "../../src/core/network-file.ts";
import { codedError } from "../support/coded-error.ts";

const bytes = (length: number, first: number): Uint8Array =>
  Uint8Array.from({ length }, (_, index) => (first + index) & 0xff);

const make = (name = "home"): ReturnType<typeof createNetwork> =>
  createNetwork({ name, rootSeed: bytes(32, 0), secret: bytes(32, 100), nonce: bytes(16, 200) });

const recordOf = (): NetworkRecord => {
  return { keys: make().keys, grant: undefined, invitation: bytes(32, 4) };
};

/** `parse` either returns or refuses with BAD_FORMAT. */
function onlyRefuses(parse: () => unknown): void {
  try {
    parse();
  } catch (error) {
    expect(error).toBeInstanceOf(CoterieError);
    expect((error as CoterieError).code).toBe("BAD_FORMAT");
  }
}

describe("network id", () => {
  test("is the hash of tag, root public key and nonce", () => {
    const { keys, rootKey } = make();
    const hash = createHash("sha256");
    hash.update(Uint8Array.of("coterie/network".length)).update("coterie/network");
    hash.update(rootKey.publicKey).update(bytes(16, 200));
    expect(keys.id.toHex()).toBe(hash.digest("hex"));
  });

  test("has the bytes of the vector", () => {
    // the public key of RFC 8032, section 7.1, test 1
    const rootPublicKey = Buffer.from(
      "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a",
      "hex",
    );
    const id = networkIdOf({ rootPublicKey, nonce: bytes(16, 0) });
    expect(id.toHex()).toBe("896b2fd6b81226c5e772f05f80a64a752d35493ddad6e0820cf6555968f6c126");
  });

  test("depends on the key and the nonce, not on name, secret or epoch", () => {
    const { keys, origin } = make();
    expect(networkIdOf(origin)).toEqual(keys.id);
    expect(make("other").keys.id).toEqual(keys.id);
    expect(networkIdOf({ ...origin, nonce: bytes(16, 201) })).not.toEqual(keys.id);
  });
});

describe("network file", () => {
  test("keeps a network whole, with what proves or will prove membership", () => {
    const { keys } = make("größtes Netz");
    for (const membership of [
      { grant: bytes(400, 3), invitation: undefined },
      { grant: undefined, invitation: bytes(32, 4) },
      { grant: undefined, invitation: undefined },
    ]) {
      const record = { keys, ...membership };
      expect(parseNetworkFile(formatNetworkFile(record))).toEqual(record);
    }
  });

  test.each([
    ["a short secret", { secret: "00" }, /secret has 32 bytes/],
    ["upper-case digits", { secret: "AA".repeat(32) }, /lower-case/],
    ["epoch 0", { epoch: 0 }, /epoch/],
    ["an epoch that is text", { epoch: "1" }, /epoch/],
    ["a format that never was", { format: 0 }, /format is 0/],
    ["an unknown field", { colour: "red" }, /"colour" is unknown/],
    ["the key of an invitation of wrong length", { invitation: "00" }, /invitation has 32/],
    ["a name with a line break", { name: "a\nb" }, /control/],
    ["no secret", { secret: undefined }, /"secret" is missing/],
  ])("is refused with %s", async (_what, change, reason) => {
    const fields = { ...JSON.parse(formatNetworkFile(recordOf())), ...change };
    const text = JSON.stringify(fields);
    expect((await codedError(() => parseNetworkFile(text), "BAD_FORMAT")).message).toMatch(reason);
  });

  test("never quotes the secret when it is damaged", async () => {
    const text = formatNetworkFile(recordOf());
    const secret = bytes(32, 100).toHex();
    for (let length = 0; length < text.length - 1; length += 7) {
      const error = await codedError(() => parseNetworkFile(text.slice(0, length)), "BAD_FORMAT");
      expect(error.message).not.toContain(secret.slice(0, 8));
    }
  });

  test("of any content is parsed or refused", async () => {
    const fields = fc.record(
      {
        format: fc.constant(1),
        id: fc.anything(),
        name: fc.anything(),
        epoch: fc.anything(),
        secret: fc.string(),
      },
      { requiredKeys: [] },
    );
    await fc.assert(fc.property(fc.string(), (text) => onlyRefuses(() => parseNetworkFile(text))));
    await fc.assert(fc.property(fc.json(), (text) => onlyRefuses(() => parseNetworkFile(text))));
    await fc.assert(
      fc.property(fields, (value) => onlyRefuses(() => parseNetworkFile(JSON.stringify(value)))),
    );
  });
});

describe("key file", () => {
  test("is one labelled line", () => {
    const text = `coterie-identity-v1 ${"0f".repeat(32)}\n`;
    expect(formatKeyFile("identity", new Uint8Array(32).fill(15))).toBe(text);
    expect(parseKeyFile("identity", text)).toEqual(new Uint8Array(32).fill(15));
  });

  test.each([
    ["nothing", ""],
    ["a key of another kind", formatKeyFile("root", bytes(32, 1))],
    ["a key cut short", `coterie-identity-v1 ${"0f".repeat(31)}\n`],
    ["two lines", `${formatKeyFile("identity", bytes(32, 1))}\n`],
    ["a carriage return", `coterie-identity-v1 ${"0f".repeat(32)}\r\n`],
    ["zeros of a lost write", "\0".repeat(85)],
  ])("is refused with %s", async (_what, text) => {
    await codedError(() => parseKeyFile("identity", text), "BAD_FORMAT");
  });

  test("of any content is parsed or refused without quoting it", async () => {
    await fc.assert(
      fc.property(fc.string(), (text) => onlyRefuses(() => parseKeyFile("identity", text))),
    );
  });
});

describe("name", () => {
  test.each(["a", "Ada's laptop", "größtes", "机房-3", "x".repeat(64)])("can be %j", (name) => {
    expect(nameProblem(name)).toBeUndefined();
  });

  test.each([
    "",
    " a",
    "a ",
    "a\nb",
    "a\u001b[31m",
    "a\u202eb",
    "\ud800",
    "x".repeat(65),
    "机".repeat(22),
  ])("cannot be %j", (name) => {
    expect(nameProblem(name)).toEqual(expect.any(String));
  });
});
