/** Steps on the other data types. */
import { ifFound } from "../../../src/core/if-found.ts";
import { allIf, countOf, countUpTo, printedLines, type Stage, type Step } from "./stage.ts";

export const putMultis: Step = {
  name: "put a multi-value key",
  road: "API",
  run: (s) =>
    s.each((at) =>
      s.api.request("PUT /v1/multi/{ns}/{key}", {
        ns: s.ns,
        key: s.key(at),
        type: "text/plain",
        body: s.value(at),
      }),
    ),
};

export const listMultis: Step = {
  name: "kv ls --multi",
  road: "command",
  run: (s) => s.command("kv", "ls", "--multi"),
  count: printedLines,
};

export const undoMultis: Step = {
  name: "kv undo --multi --prefix",
  road: "command",
  prepare: (s) =>
    s.each((at) =>
      s.api.request("DELETE /v1/multi/{ns}/{key}", { ns: s.ns, key: s.key(at), query: {} }),
    ),
  run: (s) => s.command("kv", "undo", "--multi", "--prefix", "k/", "--since", "1h"),
  count: async (s) => printedLines(s, await listMultis.run(s)),
};

export const writeRecords: Step = {
  name: "updateRecord",
  road: "library",
  run: (s) => s.each((at) => s.node.updateRecord(s.ns, s.key(at), { at, text: s.value(at) })),
  count: (s) =>
    countUpTo(Infinity, s.witness.listRecords(s.ns), ({ value }) => {
      return value["text"] === s.value(Number(value["at"]));
    }),
};

export const listRecords: Step = {
  name: "record ls",
  road: "command",
  run: (s) => s.command("record", "ls"),
  count: printedLines,
};

export const deleteRecords: Step = {
  name: "deleteRecord",
  road: "library",
  run: (s) => s.each((at) => s.node.deleteRecord(s.ns, s.key(at))),
  count: async (s) => s.items - (await countOf(s.witness.listRecords(s.ns))),
};

export const undoRecords: Step = {
  name: "record undo --prefix",
  road: "command",
  run: (s) => s.command("record", "undo", "--prefix", "k/", "--since", "1h"),
  count: (s) => countOf(s.witness.listRecords(s.ns)),
};

export const addToOneCounter: Step = {
  name: "addToCounter, one key",
  road: "library",
  run: (s) => s.each(() => s.node.addToCounter(s.ns, "counter")),
  count: async (s) => Number(await s.witness.getCounter(s.ns, "counter")),
};

export const addToCounters: Step = {
  name: "addToCounter",
  road: "library",
  run: (s) => s.each(async (at) => (await s.node.addToCounter(s.ns, s.key(at), 2)) === 2),
};

export const listCounters: Step = {
  name: "counter ls",
  road: "command",
  run: (s) => s.command("counter", "ls", "k/"),
  count: printedLines,
};

const elementsOf = (s: Stage): Iterable<string> => s.indexes().map((at) => s.value(at));
const storedElements = (s: Stage): Promise<number> => countOf(s.witness.listElements(s.ns, "set"));

export const fillSet: Step = {
  name: "addToSet",
  road: "library",
  run: (s) => s.node.addToSet(s.ns, "set", elementsOf(s)),
  count: storedElements,
};

export const listSet: Step = {
  name: "set ls",
  road: "command",
  run: (s) => s.command("set", "ls", "set"),
  count: printedLines,
};

export const emptySet: Step = {
  name: "removeFromSet",
  road: "library",
  run: (s) => s.node.removeFromSet(s.ns, "set", elementsOf(s)),
  count: async (s) => s.items - (await storedElements(s)),
};

export const undoSet: Step = {
  name: "set undo",
  road: "command",
  run: (s) => s.command("set", "undo", "set", "--since", "1h"),
  count: storedElements,
};

/** Reads in pages, so that the check does not hold a whole log. */
async function storedLines(s: Stage): Promise<number> {
  let count = 0;
  let before: string | undefined;
  do {
    const page = await s.witness.readLog(s.ns, "log", { limit: 1_000, before });
    count += page.length;
    before = page[0]?.position;
  } while (before !== undefined);
  return count;
}

export const appendLines: Step = {
  name: "log append --lines",
  road: "command",
  prepare: (s) => s.writeLines("lines.txt", (at) => s.value(at)),
  run: (s) => s.command("log", "append", "log", "--lines", "--file", s.path("lines.txt")),
  count: storedLines,
};

export const readLog: Step = {
  name: "readLog",
  road: "library",
  run: async (s) => (await s.node.readLog(s.ns, "log")).length,
};

export const deleteLog: Step = {
  name: "log del",
  road: "command",
  run: (s) => s.command("log", "del", "log"),
  count: async (s) => s.items - (await storedLines(s)),
};

export const undoLog: Step = {
  name: "log undo",
  road: "command",
  run: (s) => s.command("log", "undo", "log"),
  count: storedLines,
};

/** Later edits replace earlier ones, since the text of a document is limited. */
const editsInText = 500;

function expectedText(s: Stage): string {
  const kept = s.indexes().drop(Math.max(0, s.items - editsInText));
  return Array.from(kept, (at) => s.value(at)).join("");
}

const storedText = async (s: Stage): Promise<string | undefined> =>
  (await ifFound(s.witness.client.request("GET /v1/doc/{ns}/{key}", { ns: s.ns, key: "doc" })))
    ?.text;

export const editDocument: Step = {
  name: "edit a document",
  road: "API",
  run: (s) =>
    s.each((at) => {
      const edits: [number, number, string][] = [
        [Math.min(at, editsInText) * s.valueBytes, 0, s.value(at)],
      ];
      if (at >= editsInText) edits.push([0, s.valueBytes, ""]);
      return s.api.request("POST /v1/doc/{ns}/{key}/edit", {
        ns: s.ns,
        key: "doc",
        json: { edits },
      });
    }, 1),
};

export const openDocument: Step = {
  name: "doc get on another member",
  road: "command",
  run: (s) => s.commandOn(1, "doc", "get", "doc"),
  count: allIf((s, text) => String(text).trimEnd() === expectedText(s)),
};

export const deleteDocument: Step = {
  name: "doc del",
  road: "command",
  run: (s) => s.command("doc", "del", "doc"),
  count: allIf(async (s) => (await storedText(s)) === undefined),
};
