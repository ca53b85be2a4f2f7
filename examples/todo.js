/**
 * A to-do board that all machines of a network share. Each keeps working without the others, and catches up later.
 *
 *     node todo.js add "Buy paint"
 *     node todo.js done ID
 *     node todo.js                   shows the board, and every change to it
 */
import { randomUUID } from "node:crypto";
import { connect } from "coterie";

const node = await connect();
const todo = node.namespace("todo");
const [command, argument] = process.argv.slice(2);

if (command === "add") {
  await todo.put(randomUUID().slice(0, 4), { title: argument, done: false });
} else if (command === "done") {
  const item = await todo.get(argument);
  if (item === undefined) throw new Error(`there is no ${argument} on the board`);
  await todo.put(argument, { ...item, done: true });
} else {
  await show();
}

async function show() {
  const board = new Map();
  let isComplete = false;
  for await (const event of todo.follow()) {
    if (event.kind === "put") board.set(event.key, event.value);
    if (event.kind === "delete") board.delete(event.key);
    if (event.kind === "reset") board.clear();
    if (event.kind === "ready") isComplete = true;
    if (!isComplete) continue;
    console.log("-- to do");
    for (const [id, { title, done }] of board) console.log(`${id} [${done ? "x" : " "}] ${title}`);
  }
}
