import { type ReactElement, useEffect, useMemo, useState } from "react";
import { iconOfClass } from "../agentless/model";
import { useListedWith } from "../api/agentless";
import { customerName, useCustomers } from "../api/customers";
import { useSitesOf } from "../api/ofCustomer";
import { useShells } from "../api/queries";
import { rowHref, useRows } from "../api/register";
import { useRights } from "../api/rights";
import type { WhoamiResponse } from "../gen/console_pb";
import type { ListRowsResponse } from "../gen/register_pb";
import type { Site } from "../gen/site_pb";
import { belongsTo, useCustomer } from "../lib/customer";
import { finder } from "../lib/filter";
import { manages } from "../lib/manages";
import { go, href, hrefWith } from "../lib/router";
import { type Language, setLanguage, setTheme, useLanguage, useShownTheme } from "../lib/settings";
import { useSettled } from "../lib/settled";
import { stateWord, toneOf } from "../lib/state";
import { createStore, useStore } from "../lib/store";
import { entriesFor, type NamedPage, pageNamed, pagesKnownAs } from "../pages/table";
import { allows, hostName, hostPage } from "../site/model";
import { openTerminal } from "../term/tabs";
import { type Text, useText } from "../text";
import { word } from "../text/word";
import { useTickets } from "../work/queries";
import { type Choice, ChoiceDialog, ChoiceList } from "./Choices";

/** Whether the palette is open. */
export const palette = createStore(false);

export function Palette({ who }: { who: WhoamiResponse }): ReactElement {
	const open = useStore(palette);
	useEffect(() => {
		const heard = (e: KeyboardEvent): void => {
			const inTerminal = e.target instanceof Element && e.target.closest(".term-host, .desk-host") !== null;
			if ((e.ctrlKey || e.metaKey) && e.key.toLowerCase() === "k" && (!inTerminal || e.shiftKey || e.metaKey)) {
				e.preventDefault();
				palette.set(!palette.get());
			} else if (e.key === "/" && !typing(e.target)) {
				const filter = document.querySelector<HTMLInputElement>("[data-filter]");
				if (filter !== null) {
					e.preventDefault();
					filter.focus();
				}
			}
		};
		addEventListener("keydown", heard);
		return () => removeEventListener("keydown", heard);
	}, []);
	const t = useText();
	return (
		<ChoiceDialog open={open} setOpen={palette.set} title={t.palette.title}>
			<Choices who={who} />
		</ChoiceDialog>
	);
}

function typing(target: EventTarget | null): boolean {
	return target instanceof Element && target.closest("input, textarea, select, [contenteditable], .editor-host") !== null;
}

function pageChoice(page: NamedPage & { tab?: string }, t: Text, language: Language): Choice {
	const address = page.tab === undefined ? href(page.name) : href(page.name, page.tab);
	return { id: `page-${page.name}`, label: page.title[language], hint: t.palette.page, icon: page.icon, run: () => go(address) };
}

const mostTickets = 8;

/** The tickets, closed ones too, that have a text in their title or begin with it. */
function useTicketChoices(search: string, enabled: boolean): Choice[] {
	const t = useText();
	const found = useTickets({ search, customer: useCustomer(), all: true, limit: mostTickets }, { enabled }).data;
	return useMemo(() => {
		const { tickets = [], total = 0 } = found ?? {};
		const { icon } = pageNamed("tickets");
		const out = tickets.map(({ id, opening }): Choice => ({ id, label: opening?.title ?? id, hint: `${t.palette.ticket} ${id}`, icon, run: () => go(href("tickets", id)) }));
		if (total > tickets.length) {
			out.push({ id: "tickets", label: t.palette.moreTickets(total), hint: t.palette.page, icon: "search", run: () => go(hrefWith("tickets", { view: "all", q: search })) });
		}
		return out;
	}, [found, search, t]);
}

function sitesAndHosts(sites: Site[], has: (text: string) => boolean, t: Text): Choice[] {
	const most = 20;
	const out = sites
		.filter((s) => has(s.name) || has(s.label))
		.slice(0, most)
		.map((s): Choice => ({ id: `site-${s.label}`, label: s.name, hint: t.palette.site, icon: "sites", run: () => go(href("sites", s.label)) }));
	const hosts = sites.flatMap((s) => s.hosts.map((host) => ({ host, name: hostName(s, host) })));
	for (const { host, name } of hosts.filter(({ host: h, name }) => [name, h.address, h.virtual, ...h.tags].some(has)).slice(0, most)) {
		out.push({ id: `host-${name}`, label: name, hint: t.palette.host, icon: "network", run: () => go(hostPage(name) ?? href("sites")) });
		if (allows(host.verbs, "shell")) {
			out.push({ id: `shell-${name}`, label: t.palette.openTerminal(name), hint: t.palette.action, icon: "terminal", run: () => openTerminal(name, name) });
		}
	}
	return out;
}

/** The rows of the register that match. One that only stands for a device which is listed already is left out. */
function rowsOf(answer: ListRowsResponse | undefined, search: string, listed: Choice[], t: Text, language: Language): Choice[] {
	const { rows = [], total = 0 } = answer ?? {};
	const hint = (table: string): string => (language === "en" ? word(t.rows, table).toLowerCase() : word(t.rows, table));
	const out = rows
		.filter((r) => !r.automatic || !listed.some((c) => c.id === r.facts?.device))
		.map((r): Choice => ({ id: r.id, label: r.name, hint: hint(r.table), icon: "register", run: () => go(rowHref(r)) }));
	if (total > rows.length) {
		out.push({ id: "rows", label: t.palette.moreRows(total), hint: t.palette.page, icon: "search", run: () => go(`${href("register", "any")}?${new URLSearchParams({ q: search })}`) });
	}
	return out;
}

function Choices({ who }: { who: WhoamiResponse }): ReactElement {
	const t = useText();
	const [text, setText] = useState("");
	const code = useCustomer();
	const customers = useCustomers().data?.customers;
	const search = useSettled(text).trim();
	const devices = useListedWith([], search);
	const isSettled = search !== "" && search === text.trim();
	const rows = useRows({ search, limit: 12 }, { enabled: isSettled }).data;
	const tickets = useTicketChoices(search, isSettled);
	const sites = useSitesOf(code);
	const shells = useShells();
	const works = useRights().works();
	const shown = useShownTheme();
	const language = useLanguage();

	const fixed = useMemo(
		(): Choice[] => [
			...entriesFor(who).flatMap((e) => e.pages).map((p) => pageChoice(p, t, language)),
			...(!works ? [] : [{ id: "invite", label: t.palette.makeInvite, hint: t.palette.action, icon: "plus" as const, run: () => go("#/invites?make") }]),
			...(who.admin ? [{ id: "customer", label: t.customers.add, hint: t.palette.action, icon: "plus" as const, run: () => go("#/customers?add") }] : []),
			...(manages(who) ? [{ id: "source", label: t.agentless.add, hint: t.palette.action, icon: "plus" as const, run: () => go("#/sources?add") }] : []),
			...(who.admin ? [{ id: "verify", label: t.palette.verify, hint: t.palette.action, icon: "check" as const, run: () => go("#/audit?verify") }] : []),
			{
				id: "theme",
				label: shown === "dark" ? t.palette.toLight : t.palette.toDark,
				hint: t.palette.action,
				icon: shown === "dark" ? "sun" : "moon",
				run: () => setTheme(shown === "dark" ? "light" : "dark"),
			},
			{ id: "de", label: t.palette.german, hint: t.palette.action, icon: "owner", run: () => setLanguage("de") },
			{ id: "en", label: t.palette.english, hint: t.palette.action, icon: "owner", run: () => setLanguage("en") },
		],
		[t, language, who, works, shown],
	);
	const found = useMemo((): Choice[] => {
		const want = text.trim();
		const has = finder(want);
		const out = fixed.filter((c) => has(c.label));
		if (want === "") {
			return out;
		}
		for (const c of customers?.filter((c) => has(c.code) || has(customerName(c))).slice(0, 10) ?? []) {
			out.push({ id: `customer-${c.code}`, label: customerName(c), hint: t.palette.customer, icon: "customers", run: () => go(href("customers", c.code)) });
		}
		for (const d of devices) {
			if (out.length > 60) {
				break;
			}
			if (d.revoked || !belongsTo(code, d.customer) || !(has(d.name) || d.addresses.some(has) || d.tags.some(has) || has(d.agentless?.target ?? ""))) {
				continue;
			}
			out.push({
				id: d.id,
				label: d.name,
				...(d.agentless
					? { hint: `${word(t.agentless.classes, d.agentless.class || "other")}, ${stateWord(d, t)}`, icon: iconOfClass(d.agentless.class), tone: toneOf(d) }
					: { hint: t.palette.device, icon: "devices", tone: d.online ? "ok" : "off" }),
				run: () => go(href("devices", d.id)),
			});
			if (d.online && shells.has(d.id) && d.role !== "client" && d.id !== who.node) {
				out.push({
					id: `${d.id}-t`,
					label: t.palette.openTerminal(d.name),
					hint: t.palette.action,
					icon: "terminal",
					run: () => openTerminal(d.id, d.name),
				});
			}
		}
		const bySynonym = pagesKnownAs(want, who).map((p) => pageChoice(p, t, language)).filter((c) => !has(c.label));
		// Names come before synonyms, so that Enter opens a device that is called "vpn". Many names do not push the pages out of sight.
		const named = [...out, ...sitesAndHosts(sites, has, t)];
		const firstOfMany = 6;
		return [...named.slice(0, firstOfMany), ...bySynonym, ...named.slice(firstOfMany), ...tickets, ...rowsOf(rows, search, out, t, language)];
	}, [text, search, fixed, code, customers, devices, sites, rows, tickets, shells, t, language, who]);

	return <ChoiceList title={t.palette.title} placeholder={t.palette.placeholder} close={() => palette.set(false)} {...{ text, setText, found }} />;
}
