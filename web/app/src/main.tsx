import { QueryClientProvider } from "@tanstack/react-query";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App";
import { access, begin } from "./api/bearer";
import { cache } from "./api/queries";
import { follow } from "./api/watch";
import { openSignedIn } from "./lib/newtab";
import { keepTabs } from "./term/tabs";
import "./styles/tokens.css";
import "./styles/base.css";
import "./styles/layout.css";
import "./styles/parts.css";
import "./styles/overlays.css";
import "./styles/tables.css";
import "./styles/pages.css";
import "./styles/overview.css";
import "./styles/terminal.css";
import "./styles/desktop.css";
import "./styles/files.css";
import "./styles/invites.css";
import "./styles/network.css";
import "./styles/access.css";
import "./styles/fleet.css";
import "./styles/charts.css";
import "./styles/search.css";
import "./styles/sites.css";
import "./styles/jobs.css";
import "./styles/agentless.css";
import "./styles/device-sets.css";
import "./styles/customers.css";
import "./styles/register.css";
import "./styles/oncall.css";

const root = document.getElementById("root");
if (root === null) {
	throw new Error("no #root in the page");
}
// Who comes back in asks anew for what was refused meanwhile.
access.subscribe(() => {
	if (access.get().kind === "in") {
		void cache.invalidateQueries();
	}
});
openSignedIn();
keepTabs();
void begin();
void follow(cache, new AbortController().signal);
createRoot(root).render(
	<StrictMode>
		<QueryClientProvider client={cache}>
			<App />
		</QueryClientProvider>
	</StrictMode>,
);
