/** Each line is `PROCESS TYPE OPERATION VALUE @TIME`. The value is JSON; it and the time are optional. */
export function historyOf(lines: string, formatTime: (time: number) => unknown = Number): string {
  const events = lines
    .trim()
    .split(/[\n;]/)
    .map((line) => {
      const [event = "", at] = line.split("@");
      const [process, type, f, ...words] = event.trim().split(" ");
      const value: unknown = JSON.parse(words.join(" ") || "null");
      const time = at === undefined ? undefined : formatTime(Number(at));
      return JSON.stringify({ process, type, f, value, time });
    });
  return events.join("\n");
}
