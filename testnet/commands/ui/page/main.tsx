/** Starts the page: gets a session for the token in the address, then shows the testnet. */
import { render } from "preact";
import { openSession } from "../../../../src/pages/shared/client.ts";
import { App } from "./app.tsx";

await openSession();
render(<App />, document.body);
