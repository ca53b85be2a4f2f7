/** A key-value store in the memory of one node: `node store.ts [TRAIT]`. */
import { setTimeout as sleep } from "node:timers/promises";
import { serve } from "./protocol.ts";

const trait = process.argv[2];
const values = new Map<number, number>();
const error = (code: number) => ({ type: "error", code });
const answer = (fields: object) => (trait === "slow" ? sleep(200, fields) : fields);

serve({
  read: ({ key }) => answer(values.has(key) ? { value: values.get(key) } : error(20)),
  write({ key, value }) {
    if (trait === "blocked-writes") return new Promise(() => undefined);
    values.set(key, value);
    return answer(trait === "extra-field" ? { value } : {});
  },
  cas({ key, from, to }) {
    if (!values.has(key)) return answer(error(20));
    if (trait === "no-cas" || values.get(key) !== from) return answer(error(22));
    values.set(key, to);
    return answer({});
  },
});
