/** Compares the versions of a conflict, and keeps one of them. */
import type { JSX } from "preact";
import type { Comparison } from "../../../files/folders/schema.ts";
import { Action, type Form, type Submission } from "./actions.ts";
import { client } from "./client.ts";
import { act } from "./dialogs.tsx";
import { type Choice, RadioField } from "./fields.tsx";
import { versionText } from "./folder-forms.tsx";
import { diffLines } from "./line-diff.ts";

type Version = Comparison["versions"][number];

const marks = { first: "- ", second: "+ ", both: "  ", gap: "..." };

const describe = (version: Version): string => versionText({ ...version, at: version.modifiedAt });

/** `original` is given if `path` is a conflict copy that this node may resolve. Without one, there is nothing to choose. */
export function compareConflict(name: string, path: string, original?: string): Promise<void> {
  return act(async (): Promise<Form> => {
    const query = { path };
    const { versions, etag } = await client.request("GET /v1/folders/{name}/compare", {
      name,
      query,
    });
    const run = async ({ fields, write }: Submission): Promise<string> => {
      const json = { path, keep: fields("keep") as "original" | "copy" };
      await write.request("POST /v1/folders/{name}/resolve", { name, json, timeoutMs: Infinity });
      return `Resolved the conflict in ${original}.`;
    };
    const differences = versions
      .slice(1)
      .map((other) => <Difference key={other.id} first={versions[0]!} second={other} />);
    if (original === undefined) {
      const list = versions.map((version) => <p key={version.id}>{describe(version)}</p>);
      return { title: `Versions of ${path}`, body: [list, differences] };
    }
    const choices = Object.entries({ original, copy: path }).map(([keep, file]): Choice => {
      const version = versions.find((each) => each.path === file);
      return [keep, `${file}: ${version === undefined ? "deleted" : describe(version)}`];
    });
    const body = (
      <>
        <RadioField name="keep" choices={choices} />
        {differences}
        <p>
          All members get that version as {original}. You can restore the other from the earlier
          versions.
        </p>
      </>
    );
    const action = Action.conditional("resolve conflict", etag!, {
      text: "Keep",
      isStoppable: true,
      run,
    });
    return { title: "Which version do you want to keep?", body, action };
  });
}

function Difference({ first, second }: Readonly<Record<"first" | "second", Version>>): JSX.Element {
  if (first.text === null || second.text === null)
    return <p>The contents are not shown: a version is not text, or is not on this node.</p>;
  const lines = diffLines(first.text, second.text);
  if (lines === undefined) return <p>The versions differ in too many lines to show here.</p>;
  return (
    <div class="diff scroll" role="region" aria-label="Differences" tabIndex={0}>
      <header>
        <div class="first">{`${marks.first}${first.path} (${first.author})`}</div>
        <div class="second">{`${marks.second}${second.path} (${second.author})`}</div>
        {(first.isCut || second.isCut) && <small>Only the start of the files is compared.</small>}
      </header>
      {lines.every(({ kind }) => kind === "gap")
        ? "The lines are equal, apart from any line endings."
        : lines.map(({ kind, text }, index) => (
            <div key={index} class={kind}>
              {marks[kind] + text}
            </div>
          ))}
    </div>
  );
}
