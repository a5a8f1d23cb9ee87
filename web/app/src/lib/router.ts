import { useSyncExternalStore } from "react";
import { tokenIn } from "./token";

/** Where the page is: "#/devices/ID/terminal?x=y" has page "devices" and args ["ID", "terminal"]. */
export interface Route {
	page: string;
	args: string[];
	query: URLSearchParams;
}

/** The address of a ticket in the mails of 069cf475. */
const renamed = new Map([["desk", "tickets"]]);

export function parseRoute(hash: string): Route {
	const [path = "", query = ""] = hash.replace(/^#?\/?/, "").split("?", 2);
	const parts = path.split("/").map(decode);
	const page = parts[0] || "overview";
	return { page: renamed.get(page) ?? page, args: parts.slice(1).filter(Boolean), query: new URLSearchParams(query) };
}

/** The first page of a machine of one's own is the owner's. */
export function pageOf(route: Route, ownership: string | undefined): string {
	return route.page === "overview" && ownership === "owner" ? "owner" : route.page;
}

function decode(part: string): string {
	try {
		return decodeURIComponent(part);
	} catch {
		return part;
	}
}

export function href(page: string, ...args: string[]): string {
	return `#/${[page, ...args].map(encodeURIComponent).join("/")}`;
}

export function go(to: string): void {
	location.hash = to;
}

let last = { hash: "", route: parseRoute("") };

function current(): Route {
	if (location.hash !== last.hash) {
		last = { hash: location.hash, route: parseRoute(location.hash) };
	}
	return last.route;
}

interface Guard {
	holds: () => boolean;
	ask: (leave: () => void) => void;
}

const guards = new Set<Guard>();

/**
 * While holds() is true, the browser asks before it unloads the page, and a change of address is undone
 * and passed to ask, with a function that makes it after all. Returns the function that ends this.
 */
export function guardNavigation(guard: Guard): () => void {
	const warn = (e: Event): unknown => guard.holds() && e.preventDefault();
	guards.add(guard);
	addEventListener("beforeunload", warn);
	return () => {
		guards.delete(guard);
		removeEventListener("beforeunload", warn);
	};
}

function undoIfGuarded(e: HashChangeEvent): void {
	const guard = [...guards].findLast((one) => one.holds());
	// The page's own events only change the query, and a token signs in again.
	if (guard && e.isTrusted && tokenIn(e.newURL) === "") {
		e.stopImmediatePropagation();
		history.pushState(null, "", e.oldURL);
		guard.ask(() => history.back());
	}
}

function subscribe(heard: () => void): () => void {
	addEventListener("hashchange", undoIfGuarded); // this takes effect once, ahead of all who hear of the change
	addEventListener("hashchange", heard);
	return () => removeEventListener("hashchange", heard);
}

export function useRoute(): Route {
	return useSyncExternalStore(subscribe, current);
}

/** The address of a page with a query; what is undefined is left out. */
export function hrefWith(page: string, query: Record<string, string | undefined>): string {
	const text = String(new URLSearchParams(Object.entries(query).flatMap(([key, value]) => (value === undefined ? [] : [[key, value]]))));
	return text === "" ? href(page) : `${href(page)}?${text}`;
}

/** Changes the query of the address, without a step in the browser's history. What is undefined is removed. */
export function changeQuery(change: Record<string, string | undefined>): void {
	const { page, args, query } = parseRoute(location.hash);
	const [, text] = hrefWith(page, { ...Object.fromEntries(query), ...change }).split("?");
	history.replaceState(null, "", href(page, ...args) + (text === undefined ? "" : `?${text}`));
	dispatchEvent(new HashChangeEvent("hashchange"));
}
