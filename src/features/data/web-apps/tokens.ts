/** Tokens of web applications, in `tokens.json`. Only their hashes are stored. */
import { timingSafeEqual } from "node:crypto";
import { type Static, Type } from "typebox";
import { encodeUtf8 } from "../../../core/codec.ts";
import { CoterieError, toCoterieError } from "../../../core/errors.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { quote } from "../../../host/platform/shell.ts";
import { fromHex } from "../../../core/hex.ts";
import { sha256 } from "../../../core/identity.ts";
import { isNamespace, parsePrivateName, systemNamespaces } from "../../../core/ids.ts";
import { limits } from "../../../core/limits.ts";
import { nameProblem } from "../../../core/names.ts";
import type { Clock, Random } from "../../../core/ports.ts";
import { readJsonFile, writeJsonFile } from "../../framework/json-file.ts";

export const tokensMax = 64;
const originsMax = 16;
const originCharsMax = 256;

/** What a token gives access to. */
export const TokenTerms = Type.Object(
  {
    namespace: Type.String(),
    prefix: Type.Optional(
      Type.String({ maxLength: limits.keyBytesMax, description: "only keys with this prefix" }),
    ),
    readOnly: Type.Optional(Type.Boolean()),
    origins: Type.Optional(
      Type.Array(Type.String({ maxLength: originCharsMax }), {
        maxItems: originsMax,
        description:
          "addresses of web pages that may use it, such as http://localhost:5173; without any, only programs",
      }),
    ),
    expiresMs: Type.Optional(Type.Integer({ minimum: 1, description: "time until it expires" })),
  },
  { title: "TokenTerms", additionalProperties: false },
);
export type TokenTerms = Static<typeof TokenTerms>;

export const TokenInfo = Type.Object(
  {
    name: Type.String(),
    namespace: Type.String(),
    prefix: Type.String(),
    readOnly: Type.Boolean(),
    origins: Type.Array(Type.String()),
    createdAt: Type.Integer({ description: "Unix ms" }),
    expiresAt: Type.Union([Type.Integer(), Type.Null()], { description: "Unix ms" }),
  },
  { title: "TokenInfo" },
);
export type TokenInfo = Static<typeof TokenInfo>;

const StoredToken = Type.Object({
  ...TokenInfo.properties,
  sha256: Type.String({ pattern: "^[0-9a-f]{64}$" }),
  namespaceId: Type.Optional(Type.String()),
});
type StoredToken = Static<typeof StoredToken>;
const TokensFile = Type.Object({
  version: Type.Literal(1),
  tokens: Type.Array(StoredToken, { maxItems: tokensMax }),
});

type TokensDeps = {
  readonly path: string;
  readonly clock: Pick<Clock, "wallMs">;
  readonly random: Pick<Random, "bytes">;
  readonly namespaceIdFor: (token: TokenInfo) => string | undefined;
};

export class Tokens {
  readonly #deps: TokensDeps;
  #tokens: readonly StoredToken[] = [];
  /** Why the file could not be loaded. It is then left as it is. */
  #problem: string | undefined;
  /** Changes are made one at a time, so that none is lost to another. */
  readonly #changes = new Semaphore(1);

  constructor(deps: TokensDeps) {
    this.#deps = deps;
  }

  /** Throws if the file cannot be read or is invalid; then there are no tokens, and none can be created. */
  async load(): Promise<void> {
    const file = await readJsonFile(this.#deps.path, TokensFile).catch((error: unknown) => {
      this.#problem = `tokens.json cannot be used: ${toCoterieError(error).message}`;
      throw error;
    });
    this.#problem = undefined;
    this.#tokens = file?.tokens ?? [];
  }

  list(): TokenInfo[] {
    return this.#tokens.map(({ sha256: _hash, namespaceId: _id, ...info }) => info);
  }

  /** Returns the token, which is stored nowhere. Throws `BAD_REQUEST`, `BAD_NAMESPACE`, `CONFLICT` or `BAD_DATA_DIR`. */
  create(name: string, terms: TokenTerms): Promise<{ secret: string; info: TokenInfo }> {
    const { clock, random } = this.#deps;
    const createdAt = clock.wallMs();
    const { expiresMs } = terms;
    const info: TokenInfo = {
      name: checkName(name),
      namespace: checkNamespace(terms.namespace),
      prefix: terms.prefix ?? "",
      readOnly: terms.readOnly ?? false,
      origins: (terms.origins ?? []).map(checkOrigin),
      createdAt,
      expiresAt: expiresMs === undefined ? null : createdAt + expiresMs,
    };
    const secret = `coterie_${random.bytes(32).toHex()}`;
    return this.#changes.run(async () => {
      if (this.#tokens.some((token) => token.name === name)) {
        const hint = `choose another name, or remove it with: coterie token rm ${quote(name)}`;
        throw new CoterieError("CONFLICT", `there is already a token named ${name}`, { hint });
      }
      if (this.#tokens.length >= tokensMax) {
        throw new CoterieError("TOO_LARGE", `a node can have at most ${tokensMax} tokens`);
      }
      await this.#save([...this.#tokens, this.#bound({ ...info, sha256: hashOf(secret).toHex() })]);
      return { secret, info };
    });
  }

  /** Throws `NOT_FOUND`. */
  remove(name: string): Promise<void> {
    return this.#changes.run(async () => {
      const others = this.#tokens.filter((token) => token.name !== name);
      if (others.length === this.#tokens.length) {
        const hint = "coterie token ls lists them";
        throw new CoterieError("NOT_FOUND", `there is no token named ${name}`, { hint });
      }
      await this.#save(others);
    });
  }

  /** Takes the same time whichever token it is. */
  find(secret: string): TokenInfo | undefined {
    const hash = hashOf(secret);
    const found = this.#tokens.filter((token) => timingSafeEqual(fromHex(token.sha256), hash));
    return found[0];
  }

  /** True if any token is for pages of this origin. */
  allowOrigin(origin: string): boolean {
    return this.#tokens.some(({ origins }) => origins.includes(origin));
  }

  /** Returns the id of the token's private namespace. A token that is older than its namespace gets the id now. */
  async namespaceIdOf(name: string): Promise<string | undefined> {
    const find = (): string | undefined =>
      this.#tokens.find((token) => token.name === name)?.namespaceId;
    if (find() === undefined) await this.bindAll();
    return find();
  }

  /** Saves the ids of private namespaces for the tokens that lack them. */
  bindAll(): Promise<void> {
    return this.#changes.run(async () => {
      const tokens = this.#tokens.map((token) => this.#bound(token));
      if (tokens.some((token, at) => token !== this.#tokens[at])) await this.#save(tokens);
    });
  }

  #bound(token: StoredToken): StoredToken {
    if (token.namespaceId !== undefined) return token;
    const namespaceId = this.#deps.namespaceIdFor(token);
    return namespaceId === undefined ? token : { ...token, namespaceId };
  }

  async #save(tokens: readonly StoredToken[]): Promise<void> {
    if (this.#problem !== undefined) {
      const hint = "repair or remove the file";
      throw new CoterieError("BAD_DATA_DIR", this.#problem, { hint });
    }
    await writeJsonFile(this.#deps.path, { version: 1, tokens });
    this.#tokens = tokens;
  }
}

function hashOf(secret: string): Uint8Array {
  return sha256(encodeUtf8(secret));
}

function checkName(name: string): string {
  const problem = nameProblem(name);
  if (problem === undefined) return name;
  throw new CoterieError("BAD_REQUEST", problem);
}

function checkNamespace(namespace: string): string {
  if (parsePrivateName(namespace) !== undefined) return namespace;
  if (isNamespace(namespace) && !systemNamespaces.includes(namespace)) return namespace;
  throw new CoterieError(
    "BAD_NAMESPACE",
    `${JSON.stringify(namespace)} is not a namespace for applications`,
    { hint: "lower-case letters, digits and inner hyphens, 1 to 63 characters" },
  );
}

/** Browsers send origins in exactly this form. */
function checkOrigin(origin: string): string {
  const isOrigin = URL.canParse(origin) && new URL(origin).origin === origin;
  if (isOrigin && /^https?:/.test(origin)) return origin;
  throw new CoterieError("BAD_REQUEST", `${JSON.stringify(origin)} is not an origin`, {
    hint: "scheme, host and port of the page, without a path: http://localhost:5173",
  });
}
