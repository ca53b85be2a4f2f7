/** Deprecated spellings on the command line and in scenario files. Commands that came after 4c7cefb never had them. */
const wordsOf = (text: string): ReadonlySet<string> => new Set(text.split(/\s+/));

const nouns = wordsOf(`config counter doc event kv log service set share testnet`);
const verbs = wordsOf(`backup completion doctor down explain id init invite join logs members peers
  restore status up version`);
/** Options without a value. */
const switches =
  wordsOf(`--all --atomic --bytes --clear --debug --detach --enable-faults --follow --force
  --from-start --help --http --json --json-value --keep --no-wait --lifeline --lines --long --multi
  --new-identity --no-mdns --origin --remove --replace --stall --verify --watch -d -f -h
  -l -w`);

/** A plain number is seconds. From `doubtfulFrom` on it may mean milliseconds, so it gets no unit, and its parser refuses it. */
export const currentDuration = (text: string, doubtfulFrom: number = 500): string =>
  /^\d+(?:\.\d+)?$/.test(text) && Number(text) < doubtfulFrom ? `${text}s` : text;

const currentDelay = (text: string): string => currentDuration(text, 1);

export const currentStatus = (text: string): string => (text === "left" ? "offline" : text);

const optionValues: ReadonlyMap<string, (text: string) => string> = new Map([
  ["--drain", currentDuration],
  ["--for", currentDuration],
  ["--interval", currentDuration],
  ["--jitter", currentDelay],
  ["--latency", currentDelay],
  ["--timeout", currentDuration],
  ["--status", currentStatus],
]);

/** Moves options that precede the verb behind it, and respells their values. */
export function currentWords(words: readonly string[]): readonly string[] {
  const end = words.includes("--") ? words.indexOf("--") : words.length;
  const first = nextOperand(words, 0);
  const last = nouns.has(words[first] ?? "") ? nextOperand(words, first + 1) : first;
  if (last >= end || (last === first && !verbs.has(words[first]!))) return words;
  const isCommand = (_word: string, index: number): boolean => index === first || index === last;
  const others = words.slice(0, end).filter((word, index) => !isCommand(word, index));
  const respelled = others.map((word, index) => {
    const [, option = others[index - 1] ?? "", value = word] = /^(--\w+)=(.*)$/s.exec(word) ?? [];
    const respell = optionValues.get(option);
    return respell === undefined
      ? word
      : word.slice(0, word.length - value.length) + respell(value);
  });
  return [...words.filter(isCommand), ...respelled, ...words.slice(end)];
}

/** The index of the next word that is neither an option nor its value. */
function nextOperand(words: readonly string[], from: number): number {
  let at = from;
  for (let word = words[at]; word?.startsWith("-"); word = words[at]) {
    at += switches.has(word) || /=|^-\w./.test(word) ? 1 : 2;
  }
  return at;
}
