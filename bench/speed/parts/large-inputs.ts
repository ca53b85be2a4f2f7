/** Inputs on which a quadratic algorithm would block the event loop. */
import { LineSplitter } from "../../../src/core/line-splitter.ts";
import { sha256 } from "../../../src/core/identity.ts";
import { sliceProperties } from "../../../src/core/value.ts";
import { YjsText } from "../../../src/features/data/documents/yjs-text.ts";
import { evaluate } from "../../../src/trust/standing.ts";
import { ranks, signRemoval } from "../../../src/trust/statement.ts";
import { mergeTexts } from "../../../src/crdt/merge-text.ts";
import { grantTo, holder, nowMs, root } from "../../../harness/trust.ts";
import type { Benchmark } from "../../support/report.ts";

/** Each prepares its input, and returns the work to time. */
const cases: Readonly<Record<string, () => () => unknown>> = {
  "a line of 1 MiB, byte by byte": () => {
    const [splitter, byte] = [new LineSplitter(2 ** 20), Buffer.from("A")];
    return () => {
      for (let index = 0; index < 2 ** 20; index++) Array.from(splitter.push(byte));
    };
  },
  "a JSON object with 250,000 properties": () => {
    const text = `{${Array.from({ length: 250_000 }, (_, index) => `"${index}":1`).join(",")}}`;
    return () => sliceProperties(text);
  },
  "1,000 edits in a text of 1 MB with an emoji": () => {
    const text = new YjsText();
    text.edit(1, [{ at: 0, remove: 0, insert: `\u{1f600}${"lorem ipsum ".repeat(80_000)}` }]);
    return () => {
      for (let at = 2; at < 700_000; at += 700) text.edit(1, [{ at, remove: 1, insert: "x" }]);
    };
  },
  "a merge of two unrelated texts of 20,000 lines": () => {
    const [base = "", other = ""] = [31, 57].map((salt) =>
      Array.from({ length: 20_000 }, (_, line) => `${(line * salt) % 7_919} ${salt}\n`).join(""),
    );
    return () => mergeTexts(base, other, base);
  },
  "the removal of an admin who admitted 4,000 members": () => {
    const admin = holder("ben", ranks.admin, root);
    const grant = grantTo("dan", ranks.member, admin);
    const admitted = Array.from({ length: 4_000 }, (_, index) => {
      const subject = sha256(Buffer.from(`member ${index}`));
      return { ...grant, subject, hash: sha256(subject) };
    });
    const removals = [0, 1_000, 2_000, 3_000].map((from) => {
      const keeps = admitted.slice(from, from + 1_000).map(({ hash }) => hash);
      return signRemoval(root, { subject: admin.proof.subject, keeps, signedAtMs: nowMs });
    });
    return () => evaluate([admin.proof, ...admitted, ...removals]);
  },
};

export const largeInputs: Benchmark = {
  name: "large-inputs",
  about: "how long one large input takes",
  run: async (runs) =>
    Object.entries(cases).map(([what, prepare]) => {
      const values = Array.from({ length: runs }, () => {
        const work = prepare();
        const startMs = performance.now();
        work();
        return performance.now() - startMs;
      });
      return { what, unit: "ms", values };
    }),
};
