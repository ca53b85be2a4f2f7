import type { FolderSummary } from "../../../api/schema.ts";
import { apiOf, type FeatureContext } from "../../framework/feature.ts";
import { feature as foldersFeature } from "../../files/folders/index.ts";
import type { EventReader, ReaderOptions } from "./event-reader.ts";

const checkMs = 250;
/** A folder that never settles, as with a growing log, has an event after this time anyway. */
const busyMsMax = 60_000;

const markOf = ({ revision, warnings }: FolderSummary): string =>
  [revision, ...warnings.map(({ message }) => message)].join();

/** Folders that have settled after their files or warnings changed. The position has a mark of each as it was last reported. */
export class FolderReader implements EventReader {
  readonly #context: FeatureContext;
  readonly #name: string | undefined;
  readonly #marks: Map<string, string>;
  #read: readonly FolderSummary[] = [];

  constructor(context: FeatureContext, { position, settings }: ReaderOptions) {
    this.#context = context;
    this.#name = settings.folderName;
    const marks = position
      ? JSON.parse(position)
      : this.#list().map((each) => [each.name, markOf(each)]);
    this.#marks = new Map(marks as [string, string][]);
  }

  get position(): string {
    return JSON.stringify([...this.#marks]);
  }

  async read(max: number, signal: AbortSignal): Promise<readonly string[]> {
    const { clock } = this.#context;
    for (let busyMs = 0; ; await clock.sleep(checkMs, signal)) {
      const changed = this.#list().filter(
        (folder) => folder.state !== "paused" && markOf(folder) !== this.#marks.get(folder.name),
      );
      busyMs = changed.length === 0 ? 0 : busyMs + checkMs;
      const due = changed.filter(
        ({ state }) => state === "idle" || state === "stopped" || busyMs > busyMsMax,
      );
      this.#read = due.slice(0, max);
      if (due.length > 0)
        return this.#read.map((each) => JSON.stringify({ event: "folder-changed", ...each }));
    }
  }

  confirm(): void {
    for (const folder of this.#read) this.#marks.set(folder.name, markOf(folder));
  }

  #list(): FolderSummary[] {
    const all = apiOf(this.#context, foldersFeature).list();
    return all.filter(({ name }) => name === (this.#name ?? name));
  }
}
