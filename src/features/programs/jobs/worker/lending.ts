/** Whose jobs this node accepts, with how many CPUs and how much memory, and when. Only the control API changes that: never another member. */
import { access, constants, mkdir, rm } from "node:fs/promises";
import { basename, join, sep } from "node:path";
import { type Static, Type } from "typebox";
import { CoterieError, quotePath } from "../../../../core/errors.ts";
import type { PeerId } from "../../../../core/ports.ts";
import { findDataDir, refuseDataDir } from "../../../../host/data-dir/guard.ts";
import { refuseSecretAt } from "../../../../host/data-dir/secret-paths.ts";
import { errnoOf, pathError, resolveLinks } from "../../../../host/files.ts";
import { lendingRefusal } from "../../../../host/platform/refusals.ts";
import {
  isAllowed,
  isDenied,
  parseAllowRule,
  resolveAllowRule,
  type AllowRule,
  untrustedNamedBy,
  untrustedRuleError,
} from "../../../../membership/access.ts";
import type { FeatureContext } from "../../../framework/feature.ts";
import { readJsonFile, writeJsonFile } from "../../../framework/json-file.ts";
import { RetriedStart } from "../../../framework/retried-start.ts";
import { Limits } from "../protocol.ts";
import { checkClaim } from "../../../../host/data-dir/claim.ts";

const AbsolutePath = Type.String({ pattern: "^/[^\\0]*$", maxLength: 4_096 });
const Rules = Type.Array(Type.String({ maxLength: 400 }), {
  maxItems: 64,
  description: "all, tag:KEY, tag:KEY=VALUE, a name or a peer id",
});

export const LendingSettings = Type.Object(
  {
    to: Rules,
    cpus: Type.Optional({ ...Limits.cpus, description: "for all jobs together (all)" }),
    memoryBytes: Type.Optional({
      ...Limits.memoryBytes,
      description: "for all jobs together (half of this machine, all of a cluster)",
    }),
    when: Type.Enum(["always", "plugged-in", "idle"]),
    executor: Type.Enum(["process", "slurm"]),
    folder: Type.Optional({
      ...AbsolutePath,
      description: "where jobs run; for a cluster, on a disk that its nodes share",
    }),
    programs: Type.Array(AbsolutePath, {
      maxItems: 32,
      description: "folders with programs that jobs can read, besides those of the system",
    }),
    unsandboxed: Type.Array(Type.String({ maxLength: 128 }), {
      maxItems: 64,
      description: "members whose jobs run without a sandbox, with all rights of this user",
    }),
  },
  { title: "LendingSettings", additionalProperties: false },
);
export type LendingSettings = Static<typeof LendingSettings>;

const LendingFile = Type.Object({
  version: Type.Literal(1),
  ...LendingSettings.properties,
});

type LendingContext = Pick<
  FeatureContext,
  "admission" | "clock" | "log" | "members" | "net" | "paths"
>;

/** Throws `REFUSED` on a system that cannot run jobs. */
function checkCanLend(): void {
  if (lendingRefusal !== undefined) throw new CoterieError("REFUSED", lendingRefusal);
}

export class Lending {
  readonly #context: LendingContext;
  #settings: LendingSettings | undefined;
  #loading: RetriedStart | undefined;

  constructor(context: LendingContext) {
    this.#context = context;
  }

  /** Undefined if this node accepts no jobs. */
  get settings(): LendingSettings | undefined {
    return this.#settings;
  }

  /** Why the file cannot be used, if so. */
  get problem(): string | undefined {
    const error = this.#loading?.error;
    return error && `${basename(this.#context.paths.lending)} cannot be used: ${error.message}`;
  }

  /**
   * An invalid file or a missing folder does not keep the daemon from starting; then nothing is lent. If that passes, the settings come
   * into force and `onLate` is called.
   */
  load(onLate?: () => Promise<void>): Promise<void> {
    const attempt = async (): Promise<void> => {
      const content = await readJsonFile(this.#context.paths.lending, LendingFile);
      if (content === undefined) return;
      checkCanLend(); // the file may come from another machine's backup
      const { version: _version, ...settings } = content;
      await this.#checkPrograms(settings);
      await this.#makeFolder(settings);
      this.#settings = settings;
      if (this.problem !== undefined) await onLate?.();
    };
    const failure = "this node accepts no jobs";
    this.#loading = new RetriedStart(this.#context, { failure, attempt });
    return this.#loading.run();
  }

  /** Gives up a file that has not loaded. */
  async stopLoading(): Promise<void> {
    await this.#loading?.stop();
    this.#loading = undefined;
  }

  /** Replaces names of members by their peer ids. Rejects with `BAD_REQUEST`, `NOT_FOUND`, `CONFLICT` or `REFUSED`. */
  async change(settings: LendingSettings): Promise<LendingSettings> {
    checkCanLend();
    const { members, paths } = this.#context;
    const rules = settings.to.map((rule) => resolveAllowRule(rule, this.#context));
    const named = untrustedNamedBy(rules, this.#context);
    if (named !== undefined) throw untrustedRuleError(members.label(named), "submit jobs");
    const saved = {
      ...settings,
      to: settings.to.map((rule) => (parseAllowRule(rule) ? rule : members.find(rule))),
      unsandboxed: settings.unsandboxed.map((name) => members.find(name)),
    };
    if (settings.executor === "slurm" && settings.folder === undefined) {
      throw new CoterieError("BAD_REQUEST", "a cluster needs a folder that its nodes share", {
        hint: "add --folder DIR",
      });
    }
    const { folder = paths.jobs } = saved;
    if (![paths.jobs, this.#settings?.folder].includes(folder)) refuseDataDir("use", folder);
    await this.#checkPrograms(saved);
    await this.#makeFolder(saved);
    await writeJsonFile(paths.lending, { version: 1, ...saved });
    await this.stopLoading();
    this.#settings = saved;
    return saved;
  }

  /** Jobs can read everything in these folders, and connect to the sockets there. */
  async #checkPrograms({ programs }: LendingSettings): Promise<void> {
    const own = resolveLinks(this.#context.paths.root);
    for (const folder of programs) {
      refuseDataDir("let jobs read", folder);
      const hasOwn = own.startsWith(join(resolveLinks(folder), sep));
      const found = hasOwn ? own : await findDataDir(folder);
      if (found === undefined) continue;
      const message = `cannot let jobs read ${quotePath(folder)}: it contains ${quotePath(found)}, a data directory or a synchronized folder's history`;
      throw new CoterieError("BAD_FILE", message, {
        hint: "give --programs a folder that has only programs",
      });
    }
  }

  /** Only the folder itself: those above it are missing if a disk is not mounted. */
  async #makeFolder({ folder }: LendingSettings): Promise<void> {
    if (folder === undefined) return;
    refuseSecretAt(folder, { what: "the files of other members' jobs" });
    await mkdir(folder, { mode: 0o700 }).catch((error: unknown) => {
      if (errnoOf(error) !== "EEXIST") throw pathError("create", folder, error, "BAD_FILE");
    });
    await access(folder, constants.W_OK).catch((error: unknown) => {
      throw pathError("write", folder, error, "BAD_FILE");
    });
  }

  async end(): Promise<void> {
    checkClaim(this.#context.paths.lending);
    await rm(this.#context.paths.lending, { force: true });
    await this.stopLoading();
    this.#settings = undefined;
  }

  /** A node that accepts jobs also runs its own. */
  isFor(peer: PeerId): boolean {
    if (this.#settings === undefined) return false;
    if (peer === this.#context.net.self) return true;
    return isAllowed(this.#rules, peer, this.#context);
  }

  /** The name of an untrusted member that the rules name, or of this node if it is one. No job passes to or from it. */
  get namedInVain(): string | undefined {
    const { members, net } = this.#context;
    const isSelf = members.isUntrusted(net.self) && this.#settings !== undefined;
    const peer = isSelf ? net.self : untrustedNamedBy(this.#rules, this.#context);
    return peer && members.label(peer);
  }

  get #rules(): AllowRule[] {
    return this.#settings?.to.flatMap((rule) => parseAllowRule(rule) ?? []) ?? [];
  }

  isUnsandboxedFor(peer: PeerId): boolean {
    if (this.#settings?.unsandboxed.includes(peer) !== true) return false;
    return peer === this.#context.net.self || !isDenied(peer, this.#context);
  }
}
