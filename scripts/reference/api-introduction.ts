import { table } from "./markdown.ts";

const block = (language: string, ...lines: string[]): string =>
  ["```" + language, ...lines, "```"].join("\n");

const curl = 'curl --unix-socket "$socket"';

/** The opening paragraphs of the API reference. test/api/curl.ci.test.ts runs the commands and compares their output. */
export const curlIntroduction: readonly string[] = [
  "The daemon serves HTTP on a unix socket in its data directory, or [on Windows](../guides/platforms.md#windows) on a named pipe. " +
    "The OpenAPI document is at `GET /v1/openapi.json`.",
  "## Start with curl",
  "Find the socket of the running daemon. If its path would be too long, `control.sock.path` names another:",
  block(
    "sh",
    'socket="${COTERIE_DATA_DIR:-${XDG_DATA_HOME:-$HOME/.local/share}/coterie}/control.sock"',
    '[ -S "$socket" ] || socket=$(cat "$socket.path")',
  ),
  "Write a key:",
  block("sh", `${curl} -d hello http://localhost/v1/kv/default/greeting`),
  block("text", '{"written":1,"stamp":"…"}'),
  "Read it. With `-H 'Accept: application/octet-stream'`, you get only the value:",
  block("sh", `${curl} http://localhost/v1/kv/default/greeting`),
  block("text", '{"key":"greeting","value":"hello",…}'),
  "Watch the namespace until you press Ctrl-C. Without `cursor=0`, you see only new changes:",
  block("sh", `${curl} -N 'http://localhost/v1/watch/default?cursor=0'`),
  block("text", "id: …", 'data: {…"key":"greeting",…"value":"hello"…}'),
  "## Request bodies",
  "On the socket, a body needs no content type, and a POST to a key does the same as a PUT. The " +
    "[port for web applications](../guides/web-apps.md) requires the methods and types that the routes below list.",
  table(
    ["To send", "Use"],
    [
      ["Text", "`-d hello`. It is stored as sent, and never decoded as a form"],
      [
        "A file",
        "`--data-binary @FILE`, or `-T FILE` for a PUT; `-` is standard input. Avoid `-d @FILE`, which drops line breaks",
      ],
      ["A JSON value", "`-H 'Content-Type: application/json' -d '[1,2]'`"],
      ["JSON to a route that takes nothing else", "`-d '{\"by\":1}'`"],
    ],
  ),
  "A value without a content type is stored as text if it is UTF-8 and has no NUL, and otherwise as bytes. Write a slash in a key as `%2F`.",
];
