import { isDeepStrictEqual } from "node:util";
import { type Static, Type } from "typebox";
import { CommandName } from "../../../api/command-settings.ts";
import { plural } from "../../../cli/format.ts";
import { CoterieError } from "../../../core/errors.ts";
import { Semaphore } from "../../../core/semaphore.ts";
import { runLoggedCommand } from "../../../host/process/logged-command.ts";
import { checkProgram } from "../../../host/process/run-command.ts";
import type { CopyNeed } from "../../../private-namespaces/copy-needs.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { CommandFile } from "../../framework/command-file.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { feature as folders } from "../../files/folders/index.ts";
import { topicParam } from "../../network/events/routes.ts";
import { tagFilter } from "../../network/members/filter.ts";
import { type Problem, warning } from "../../framework/problem.ts";
import { fileProblems } from "../../framework/reporting.ts";
import { type HookCommands, HookRunner, readPosition, removePosition } from "./hook-runner.ts";
import { hookLimits } from "./limits.ts";
import { obstacleOf } from "./obstacle.ts";
import { QuestionHook } from "./question-hook.ts";
import { type Hook, type HookRequest, HookSettings } from "./routes.ts";
import { openNamespace, refersTo } from "../../framework/namespace-resolver.ts";

const StoredHooks = Type.Array(Type.Object({ ...HookSettings.properties, name: CommandName }), {
  maxItems: hookLimits.hooksMax,
});

const HooksFile = Type.Object({
  version: Type.Union([Type.Literal(1), Type.Literal(2)]),
  hooks: StoredHooks,
  questionHooks: Type.Optional(StoredHooks),
});

/**
 * The hooks of this node, which `hooks.json` stores. Only the control API adds and removes them: never another member, and never
 * the replicated state. An invalid file does not keep the daemon from starting; then no hook runs.
 */
export class Hooks {
  readonly #context: FeatureContext;
  readonly #file: CommandFile<Static<typeof HooksFile>["hooks"][number]>;
  readonly #commands: HookCommands;
  readonly #runners = new Map<string, HookRunner | QuestionHook>();

  constructor(context: FeatureContext, run = runLoggedCommand) {
    this.#context = context;
    this.#commands = { turns: new Semaphore(hookLimits.runsAtOnceMax), run };
    this.#file = new CommandFile({
      path: context.paths.hooks,
      list: "hooks",
      newer: { list: "questionHooks", has: ({ event }) => event === "question" },
      schema: HooksFile,
      clock: context.clock,
      log: context.log,
      onChange: context.node.scopes.needs.onChange,
    });
  }

  /** Never rejects. */
  start(): Promise<void> {
    return this.#file.load(({ name, ...settings }) => {
      // in a new store, as after a restore, nobody knows which changes the hook has had
      const lostPosition = settings.event === "change" ? "0" : undefined;
      this.#start(name, settings, readPosition(this.#context, name) ?? lostPosition);
    });
  }

  async stop(): Promise<void> {
    await this.#file.stop();
    await Promise.all([...this.#runners.values()].map((runner) => runner.stop()));
  }

  list(): Hook[] {
    return [...this.#runners.values()].map((runner) => runner.view());
  }

  needsOf(policy: Policy): CopyNeed[] {
    return [...this.#runners.values()]
      .filter(({ settings }) => refersTo(this.#context, settings.namespace ?? "", policy))
      .map(({ name }) => ({ user: `hook ${name}`, removal: removalOf(name) }));
  }

  get problems(): Problem[] {
    const failing = this.list()
      .filter(({ problem }) => problem !== null)
      .map((hook) =>
        warning(
          "HOOK_FAILING",
          `hook ${hook.name} is failing: ${hook.problem}`,
          this.#fixFor(hook),
        ),
      );
    const missing = [...this.#runners.values()].flatMap((runner) => {
      const loss = lossOf(runner.view());
      if (loss === undefined || !(runner instanceof HookRunner)) return loss ?? [];
      return { ...loss, dismissal: { name: runner.name, end: async () => runner.forgetLoss() } };
    });
    return [...fileProblems("HOOKS_UNREADABLE", this.#file.problem), ...failing, ...missing];
  }

  /**
   * Adds a hook, or replaces the one with the same name, or with the same events, command and folder. A replaced hook continues
   * where it was unless it gets other events. Rejects with `BAD_REQUEST`, `OVERLOADED` or `BAD_DATA_DIR`. If only the file could not
   * be written, the hook runs until the daemon stops.
   */
  add({ name: wanted, ...settings }: HookRequest): Promise<Hook> {
    return this.#file.change(async () => {
      checkSettings(settings);
      if (settings.namespace !== undefined)
        openNamespace(this.#context, { ns: settings.namespace });
      if (settings.folderName !== undefined) this.#checkFolder(settings.folderName);
      const { command, folder, path = process.env["PATH"] ?? "" } = settings;
      await checkProgram(command[0]!, folder, path);
      const same = [...this.#runners.values()].find((runner) => {
        return isDeepStrictEqual(identityOf(runner.settings), identityOf(settings));
      });
      const name = wanted ?? same?.name ?? this.#freeName(settings.event);
      const known = this.#runners.get(name);
      if (known === undefined && this.#runners.size >= hookLimits.hooksMax) {
        throw new CoterieError(
          "OVERLOADED",
          `a node can have at most ${hookLimits.hooksMax} hooks`,
        );
      }
      const isUnchanged = known !== undefined && isDeepStrictEqual(known.settings, settings);
      const isDone = isUnchanged && this.#file.isSaved;
      if (isDone && known.view().problem === null) return known.view();
      const continues =
        known !== undefined && isDeepStrictEqual(eventsOf(known.settings), eventsOf(settings));
      await (continues ? known.restart(settings) : known?.stop());
      const runner = continues ? known : this.#start(name, settings, undefined);
      if (runner instanceof HookRunner) runner.savePosition();
      await this.#save();
      return runner.view();
    });
  }

  /** Rejects with `NOT_FOUND`, or if it could not be saved; then the hook is back after a restart, unless it is removed again. */
  remove(name: string): Promise<void> {
    return this.#file.change(async () => {
      const runner = this.#runners.get(name);
      if (runner === undefined && this.#file.isSaved) {
        throw new CoterieError("NOT_FOUND", `there is no hook ${JSON.stringify(name)}`, {
          hint: "list them with: coterie on ls",
        });
      }
      await runner?.stop();
      this.#runners.delete(name);
      await this.#save();
      removePosition(this.#context, name);
    });
  }

  #save(): Promise<void> {
    return this.#file.write([...this.#runners.values()], 2);
  }

  #start(
    name: string,
    settings: HookSettings,
    position: string | undefined,
  ): HookRunner | QuestionHook {
    const Runner = settings.event === "question" ? QuestionHook : HookRunner;
    const runner = new Runner(this.#context, this.#commands, { name, settings, position });
    this.#runners.set(name, runner);
    runner.start();
    return runner;
  }

  #fixFor(hook: Hook): string {
    const obstacle = obstacleOf(this.#context, hook);
    if (obstacle === undefined)
      return "run its command by hand; to see its output, run: coterie logs";
    const removal = `remove the hook with: ${removalOf(hook.name)}`;
    return obstacle.hint === undefined ? removal : `${obstacle.hint}; or ${removal}`;
  }

  #checkFolder(wanted: string): void {
    if (
      apiOf(this.#context, folders)
        .list()
        .some(({ name }) => name === wanted)
    )
      return;
    throw new CoterieError("NOT_FOUND", `this node has no folder ${JSON.stringify(wanted)}`, {
      hint: "list them with: coterie folder ls",
    });
  }

  #freeName(event: string): string {
    for (let number = 2, name = event; ; name = `${event}-${number++}`) {
      if (!this.#runners.has(name)) return name;
    }
  }
}

const removalOf = (name: string): string => `coterie on rm ${name}`;

function lossOf({ name, missed, missedDeletions }: Hook): Problem | undefined {
  const dismissal = `clear this notice with: coterie dismiss ${name}`;
  if (missed !== undefined) {
    const message = `hook ${name} has missed ${plural(missed, "message")}, since it was too slow or the daemon stopped`;
    return warning("HOOK_MISSED_EVENTS", message, `a hook with --batch handles more; ${dismissal}`);
  }
  if (!missedDeletions) return undefined;
  const message = `hook ${name} has lost its position, so it gets all keys again and may have missed deletions`;
  return warning("HOOK_MISSED_EVENTS", message, `compare its results with the keys; ${dismissal}`);
}

function eventsOf(settings: HookSettings): object {
  const { event, namespace, prefix, types, topic, folderName, tags } = settings;
  return { event, namespace, prefix, types, topic, folderName, tags };
}

/** Two hooks with the same command in different folders do different things. */
function identityOf(settings: HookSettings): object {
  const { command, folder } = settings;
  return { ...eventsOf(settings), command, folder };
}

/** Throws `BAD_REQUEST` for settings that belong to another event. */
function checkSettings(settings: HookSettings): void {
  const { event, namespace, prefix, types, topic, folderName, tags } = settings;
  if (tags !== undefined && !event.startsWith("member-")) {
    throw new CoterieError("BAD_REQUEST", `${event} has no tags`);
  }
  tagFilter(tags ?? []);
  if (folderName !== undefined && event !== "folder-changed") {
    throw new CoterieError("BAD_REQUEST", `${event} has no folder`);
  }
  const ofChanges = [namespace, prefix, types].some((setting) => setting !== undefined);
  if (ofChanges && event !== "change") {
    throw new CoterieError("BAD_REQUEST", `${event} has no namespace, prefix or types`);
  }
  if (event === "question" && settings.batch !== undefined) {
    throw new CoterieError("BAD_REQUEST", "question has no batch, since each run gives one answer");
  }
  if (event === "question" && topic !== undefined) topicParam({ topic });
  if ((topic !== undefined) !== (event === "event" || event === "question")) {
    throw new CoterieError(
      "BAD_REQUEST",
      "a topic is required for `event` and `question` hooks, and not allowed for others",
    );
  }
}
