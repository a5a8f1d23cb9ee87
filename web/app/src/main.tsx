import { QueryClientProvider } from "@tanstack/react-query";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { App } from "./App";
import { access, begin } from "./api/bearer";
import { cache, whoamiQuery } from "./api/queries";
import { follow } from "./api/watch";
import { keepFocus } from "./lib/focus";
import { openSignedIn } from "./lib/newtab";
import { parseRoute } from "./lib/router";
import { pageNamed } from "./pages/table";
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

/** Without this, each of the page's requests would wait for the answer to another. */
function prefetchPage(): void {
	const { page, args } = parseRoute(location.hash);
	pageNamed(page).prefetch?.(args);
	void cache.prefetchQuery(whoamiQuery);
}

const root = document.getElementById("root");
if (root === null) {
	throw new Error("no #root in the page");
}
// Who comes back in asks anew for what was refused meanwhile. The tab of somebody who was removed forgets what it has read.
access.subscribe(() => {
	if (access.get().kind === "in") {
		void cache.invalidateQueries();
		prefetchPage();
	} else if (access.get().kind === "removed") {
		cache.clear();
	}
});
openSignedIn();
keepTabs();
void begin();
void follow(cache, new AbortController().signal);
keepFocus();
createRoot(root).render(
	<StrictMode>
		<QueryClientProvider client={cache}>
			<App />
		</QueryClientProvider>
	</StrictMode>,
);
