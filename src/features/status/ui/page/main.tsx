/** Starts the page: gets a session for the token in the address, then shows the network. */
import { render } from "preact";
import { openSession } from "../../../../pages/shared/client.ts";
import { App } from "./app.tsx";

await openSession();
render(<App />, document.body);
