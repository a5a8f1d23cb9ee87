// The console for a phone, under the public name. It has only the pages whose procedures
// web/console/outside.go lists.
import { QueryClientProvider } from "@tanstack/react-query";
import { StrictMode } from "react";
import { createRoot } from "react-dom/client";
import { access, resume } from "../api/bearer";
import { api } from "../api/clients";
import { cache } from "../api/queries";
import { follow, line } from "../api/watch";
import { keepFocus } from "../lib/focus";
import { keepTabs } from "../term/tabs";
import { OnCall } from "./OnCall";

const root = document.getElementById("root");
if (root === null) {
	throw new Error("no #root in the page");
}
// A tab that is signed out forgets what it has read.
access.subscribe(() => {
	if (access.get().kind !== "in") {
		cache.clear();
	}
});
// The node ends the stream when the passkey is removed. Any call then signs this tab out.
line.subscribe(() => {
	if (line.get() === "lost") {
		api.console.whoami({}).catch(() => undefined);
	}
});
// Safari lays its keyboard over the page instead of resizing it.
visualViewport?.addEventListener("resize", () => {
	if (visualViewport?.scale === 1) {
		root.style.height = `${visualViewport.height}px`;
		scrollTo(0, 0);
	}
});
keepTabs();
resume();
void follow(cache, new AbortController().signal);
keepFocus();
createRoot(root).render(
	<StrictMode>
		<QueryClientProvider client={cache}>
			<OnCall />
		</QueryClientProvider>
	</StrictMode>,
);
