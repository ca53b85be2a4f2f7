/** The folders of this node, which `folders.json` stores: adding, joining and leaving them. */
import { posix } from "node:path";
import { type Static, Type } from "typebox";
import { CoterieError, quotePath, toCoterieError } from "../../../core/errors.ts";
import { parsePrivateName, type PrivateName } from "../../../core/ids.ts";
import { portableLinkTarget } from "../../../host/platform/files/file-names.ts";
import { quote } from "../../../host/platform/shell.ts";
import type { Policy } from "../../../private-namespaces/policy.ts";
import { CommandFile } from "../../framework/command-file.ts";
import { refusal } from "../../framework/namespace-errors.ts";
import { hasName } from "../../framework/namespace-resolver.ts";
import {
  createNamespace,
  findPolicy,
  isCreatedAs,
  joinNamespace,
  purgeNamespace,
} from "../../data/namespaces/manage.ts";
import type { NotedLosses } from "../../safety/losses/loss-schema.ts";
import type { Notices } from "../../safety/notices/notices.ts";
import {
  checkDirectory,
  hasFiles,
  isMoved,
  isSameDirectory,
  missingDirectory,
} from "./directories.ts";
import { Folder, type FolderContext, folderSetting, mergedByDefault } from "./folder.ts";
import { checkLeave, unsent } from "./leave.ts";
import { pathProblem } from "./model/paths.ts";
import { boundFolders, writableFolders } from "./protections.ts";
import { type AddRequest, FolderSettings, JoinRequest } from "./schema.ts";
import { hasOnlyPaths } from "./store/versions.ts";

const FoldersFile = Type.Object({
  version: Type.Literal(1),
  folders: Type.Array(Type.Object({ ...FolderSettings.properties, name: Type.String() })),
});

/** Policies and members change in bursts. */
const updateDelayMs = 20;

export const isFolder = (policy: Policy): boolean => policy.inForce.has(folderSetting);

/** While the copy is here, the removal may still turn out to be invalid. */
const isRemoved = ({ held, policy, readError }: Folder): boolean =>
  held === undefined && readError === undefined && policy?.removal !== undefined;

function isJoinedAs(settings: FolderSettings, request: Omit<JoinRequest, "confirm">): boolean {
  const names = Object.keys(JoinRequest.properties) as (keyof typeof request)[];
  const textOf = (value: unknown): string => JSON.stringify([value || []].flat());
  return names.every((name) =>
    name === "path"
      ? isSameDirectory(settings.path, request.path)
      : textOf(settings[name]) === textOf(request[name]),
  );
}

export class Folders {
  readonly #context: FolderContext;
  readonly #notices: Notices;
  readonly #file: CommandFile<Static<typeof FoldersFile>["folders"][number]>;
  readonly #folders = new Map<string, Folder>();
  #stops: (() => void)[] = [];
  #cancelUpdate: (() => void) | undefined;

  constructor(context: FolderContext, notices: Notices) {
    this.#notices = notices;
    this.#context = context;
    this.#file = new CommandFile({
      path: context.paths.folders,
      list: "folders",
      schema: FoldersFile,
      clock: context.clock,
      log: context.log,
      onChange: () => notices.onChange(),
    });
  }

  /** Why `folders.json` cannot be used, if so. */
  get problem(): string | undefined {
    return this.#file.problem;
  }

  /** Never rejects. */
  async start(): Promise<void> {
    const { admission, members, node } = this.#context;
    await this.#file.load(
      ({ name, ...settings }) => this.#create(name, settings).update(),
      () => this.#announceDirectories(),
    );
    for (const source of [boundFolders, writableFolders])
      this.#notices.watch(source(this.#context, () => this.list()));
    const update = (): void => this.#updateSoon();
    this.#stops = [
      node.onChange(update, "sys"),
      node.scopes.onOpened(update),
      members.onChange(update),
      admission.roster.onChange(update),
    ];
    update();
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops) stop();
    this.#cancelUpdate?.();
    await this.#file.stop();
    await Promise.all(this.list().map((folder) => folder.stop()));
    await this.#file.stop();
  }

  list(): Folder[] {
    return [...this.#folders.values()].toSorted((a, b) => (a.name < b.name ? -1 : 1));
  }

  /** Throws `NOT_FOUND`. */
  get(name: string): Folder {
    const folder = this.#folders.get(name.replace(/^@/, ""));
    if (folder !== undefined) return folder;
    throw new CoterieError("NOT_FOUND", `this node has no folder ${JSON.stringify(name)}`, {
      hint: this.problem ?? "list them with: coterie folder ls",
    });
  }

  /** Without `write` and `read`, all members may write. */
  add(text: string, request: AddRequest): Promise<Folder> {
    const { path: given, merge = mergedByDefault, gitignore, ...who } = request;
    return this.#file.change(async () => {
      const name = folderName(text);
      await this.#forgetRemoved();
      const isOpen = (who.write?.length ?? 0) + (who.read?.length ?? 0) === 0;
      const known = this.#folders.get(name.name);
      // Repeating the command that added an existing folder changes nothing.
      const followsGit = gitignore ?? known?.followsGit ?? true;
      const [access, extra] = [
        isOpen ? { write: ["all"] } : who,
        [{ name: folderSetting, fields: { merge, ...(followsGit && { gitignore: true }) } }],
      ];
      if (
        known?.policy &&
        known.followsGit === followsGit &&
        isSameDirectory(known.settings.path, given) &&
        isCreatedAs(this.#context, known.policy, access, extra)
      )
        return known;
      const taken = this.#context.node.scopes.policies
        .all()
        .find((policy) => hasName(policy, name) && policy.isStored);
      const path = await this.#checkNew(name, given, false);
      if (taken !== undefined) {
        const join = `, or run: coterie folder join ${quote(name.name)} ${quote(path)}`;
        throw new CoterieError("CONFLICT", `the name ${name.name} is in use`, {
          hint: `choose another with --name${isFolder(taken) ? join : ""}`,
        });
      }
      const { id } = await createNamespace(this.#context, name, access, extra);
      return this.#bind(name.name, { id, path });
    });
  }

  join(text: string, { confirm, ...request }: JoinRequest, signal: AbortSignal): Promise<Folder> {
    return this.#file.change(async () => {
      const name = folderName(text);
      await this.#forgetRemoved();
      const known = this.#folders.get(name.name);
      if (known !== undefined && isMoved(known.settings.path, request.path))
        return this.#move(known, request.path);
      const policy = this.#findFolder(name);
      const only = request.only?.map(checkOnly);
      if (
        known?.settings.id === policy.id &&
        isJoinedAs(known.settings, { ...request, ...(only && { only }) })
      )
        return known;
      const path = await this.#checkNew(name, request.path, true);
      if (confirm !== true && (await hasFiles(path))) {
        throw new CoterieError("FILE_CHANGED", `${quotePath(path)} has files`, {
          hint: "add --yes to merge them into the folder, or choose an empty directory",
        });
      }
      await joinNamespace(this.#context, policy, signal);
      return this.#bind(name.name, { ...request, ...(only && { only }), id: policy.id, path });
    });
  }

  setPaused(name: string, paused: boolean): Promise<Folder> {
    return this.#file.change(async () => {
      const folder = this.get(name);
      folder.settings = { ...folder.settings, paused };
      await this.#file.write(this.#folders.values());
      await folder.update();
      return folder;
    });
  }

  /**
   * The files stay. The copy of the namespace goes, unless it has other data, or no other writer has one: the deletions in it must
   * outlast the last member, or a later join would bring files back.
   */
  leave(
    name: string,
    options: { readonly force: boolean; readonly dryRun: boolean; readonly signal: AbortSignal },
  ): Promise<NotedLosses> {
    return this.#file.change(async () => {
      const folder = this.get(name);
      this.#context.node.scopes.checkReadable(folder.settings.id);
      const { held, policy } = folder;
      const self = this.#context.identity.peer;
      const others = policy?.holders().filter((peer) => peer !== self) ?? [];
      const force = options.force || held?.access !== "write" || !held.current.isReady;
      const { isOnlySealed, ...found } = await checkLeave(this.#context, folder, {
        ...options,
        force,
      });
      if (options.dryRun) return found;
      await folder.saveJournal();
      const isSpare =
        held?.access !== "write" ||
        (!isOnlySealed && others.some((peer) => policy!.isReadyWriter(peer)));
      if (held && policy && isSpare && hasOnlyPaths(held.current.state)) {
        const purged = { name: policy.genesis.name, idStart: held.id };
        await purgeNamespace(this.#context, purged, { ...options, force }).catch(
          (error: unknown) => {
            throw toCoterieError(error).code === "CONFLICT" ? unsent(folder, found.losses) : error;
          },
        );
      }
      await folder.stop();
      this.#folders.delete(folder.name);
      folder.retract();
      await this.#file.write(this.#folders.values());
      this.#announceDirectories();
      return found;
    });
  }

  /** The engine's marker tells whether it is the same directory. */
  async #move(folder: Folder, given: string): Promise<Folder> {
    const path = await this.#checkDirectory(given, false, folder);
    folder.settings = { ...folder.settings, path };
    await this.#file.write(this.#folders.values());
    await folder.update();
    return folder;
  }

  #findFolder(name: PrivateName): Policy {
    const { scopes } = this.#context.node;
    if (
      !scopes.policies
        .all()
        .some((policy) => hasName(policy, name) && isFolder(policy) && policy.isStored)
    ) {
      throw new CoterieError("NOT_FOUND", `there is no folder ${name.name} in this network`, {
        hint: "list them with: coterie folder ls",
      });
    }
    const policy = findPolicy(this.#context, name);
    if (policy.accessOf(scopes.self) === "none") throw refusal(this.#context, policy, "read");
    return policy;
  }

  async #checkNew({ name }: PrivateName, given: string, creates: boolean): Promise<string> {
    const known = this.#folders.get(name);
    if (known !== undefined) {
      const message = `this node already has the folder ${name}, at ${quotePath(known.settings.path)}`;
      const hint =
        missingDirectory(name, known.settings.path)?.hint ?? "see it with: coterie folder status";
      throw new CoterieError("CONFLICT", message, { hint });
    }
    return this.#checkDirectory(given, creates);
  }

  #checkDirectory(given: string, creates: boolean, except?: Folder): Promise<string> {
    const others = this.list()
      .filter((other) => other !== except)
      .map(({ name, settings }) => ({ path: settings.path, what: `the folder ${name}` }));
    return checkDirectory(given, this.#context.paths.root, others, creates);
  }

  async #bind(name: string, settings: FolderSettings): Promise<Folder> {
    const bound = { name, settings: { ...settings, isNew: true } };
    await this.#file.write([...this.#folders.values(), bound]);
    const folder = this.#create(name, bound.settings);
    this.#announceDirectories();
    await folder.claim();
    await folder.update();
    return folder;
  }

  /** A copy of the namespace can outlast its directory, and others should not wait for files from it. */
  #announceDirectories(): void {
    const { scopes } = this.#context.node;
    const bound = new Set(this.list().map(({ settings }) => settings.id));
    for (const { id } of scopes.policies.all().filter(isFolder))
      if (scopes.get(id) !== undefined) scopes.setListOnly(id, !bound.has(id));
  }

  #create(name: string, settings: FolderSettings): Folder {
    const save = (): void =>
      this.#changeInBackground(() => this.#file.write(this.#folders.values()));
    const folder = new Folder(this.#context, name, settings, save);
    this.#folders.set(name, folder);
    return folder;
  }

  #updateSoon(): void {
    if (this.#folders.size === 0) return;
    this.#cancelUpdate ??= this.#context.clock.after(updateDelayMs, () => {
      this.#cancelUpdate = undefined;
      for (const folder of this.#folders.values()) void folder.update();
      this.#notices.onChange();
      if (!this.list().some(isRemoved)) return;
      this.#changeInBackground(() => this.#forgetRemoved());
    });
  }

  /** The directories stay as they are. */
  async #forgetRemoved(): Promise<void> {
    for (const folder of this.list().filter(isRemoved)) {
      const { name, settings } = folder;
      await folder.stop();
      // The directory has to be on record before this file forgets it, so that its notice survives a crash.
      await this.#notices.save();
      this.#folders.delete(name);
      this.#notices.onChange();
      this.#context.log.warn("a manager removed a folder; its files stay, but no longer sync", {
        name,
        path: settings.path,
      });
      await this.#file.write(this.#folders.values());
    }
  }

  #changeInBackground(change: () => Promise<void>): void {
    this.#file.change(change).catch((error: unknown) => {
      this.#context.log.warn("could not save the folders", {
        reason: toCoterieError(error).message,
      });
    });
  }
}

function folderName(text: string): PrivateName {
  const name = parsePrivateName(`@${text.replace(/^@/, "")}`);
  if (name !== undefined && name.setAside === undefined) return name;
  throw new CoterieError("BAD_NAMESPACE", `${JSON.stringify(text)} is not a valid folder name`, {
    hint: "a name has 1 to 63 lower-case letters, digits and inner hyphens",
  });
}

function checkOnly(given: string): string {
  const path = posix.normalize(portableLinkTarget(given)).replace(/\/$/, "").normalize();
  if (pathProblem(path, false) === undefined) return path;
  throw new CoterieError("BAD_REQUEST", `${quotePath(given)} is not a path inside the folder`, {
    hint: "give --only a path relative to the folder, such as photos/2026",
  });
}
