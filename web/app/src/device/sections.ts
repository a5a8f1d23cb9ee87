import type { Inventory } from "../gen/inventory_pb";
import { finder } from "../lib/filter";
import type { Language } from "../lib/settings";
import { dayAndMinute, dayOf } from "../lib/time";
import { figure } from "../lib/units";
import type { Text } from "../text";
import { word } from "../text/word";

export interface Row {
	cells: string[];
	/** Its last cell needs attention. Such rows come first. */
	marked?: boolean;
}

export const isWindows = (i: Inventory | undefined): boolean => i?.os?.name === "windows";

/** One list of an inventory, as text. */
export interface Section {
	name: keyof Text["inventory"]["sections"];
	headers: string[];
	rows: Row[];
}

/** The lists of an inventory with the rows that hold the filter; those without a row are left out. */
export function sectionsOf(i: Inventory, filter: string, t: Text, language: Language): Section[] {
	const w = t.inventory;
	const { name, state, address } = t.common;
	const size = (n: bigint): string => figure(n, "bytes", t.common.decimal);
	const when = (ms: bigint): string => dayAndMinute(Number(ms), language);
	const has = finder(filter);
	const section = <T>(of: Section["name"], headers: string[], list: T[] | undefined, cells: (x: T) => string[], marked?: (x: T) => boolean): Section => ({
		name: of,
		headers,
		rows: (list ?? [])
			.map((x) => ({ cells: cells(x).map((c) => c.trim()), marked: marked?.(x) ?? false }))
			.filter((r) => has(r.cells.join("\n")))
			.sort((a, b) => Number(b.marked) - Number(a.marked)),
	});
	return [
		section("antivirus", [w.file, t.common.since, w.finding], i.antivirus?.findings, (f) => [f.path, when(f.time), f.signature], () => true),
		section("filesystems", [w.mount, w.type, w.size, w.free], i.filesystems, (f) => [f.mount, f.type, size(f.sizeBytes), size(f.freeBytes)]),
		section(
			"disks",
			[name, w.model, w.size, "SMART"],
			i.disks,
			(d) => [d.name, d.serial === "" ? d.model : `${d.model}\nS/N ${d.serial}`, size(d.sizeBytes), d.health === "" ? t.state.unknown : `${word(w.states, d.health)}\n${d.healthDetail}`],
			(d) => d.health === "failing",
		),
		section("memory_modules", [w.slot, w.size, w.type, w.model], i.hardware?.memoryModules, (m) => [
			m.slot,
			size(m.sizeBytes),
			m.speed > 0 ? `${m.type}-${m.speed}` : m.type,
			`${m.vendor} ${m.part}`,
		]),
		section("interfaces", [name, address, state], i.interfaces, (n) => [n.name, [...n.addresses, n.mac].join("\n"), n.up ? w.on : w.off]),
		section("listeners", [w.port, address, w.program], i.listeners, (l) => [`${l.protocol}/${l.port}`, l.address, l.program]),
		section("services", [name, state], i.services, (s) => [s.name, word(w.states, s.state)], (s) => s.state === "failed"),
		section(
			"updates",
			[name, t.overview.version, w.type],
			i.updates?.packages,
			(u) => [u.name, u.installed === "" ? u.available : `${u.installed} → ${u.available}`, u.security ? w.security : ""],
			(u) => u.security,
		),
		section("programs", [name, t.overview.version, state], i.programs?.programs, (p) => [`${p.name}\n${p.manager}:${p.id}`, `${p.installed} → ${p.available}`, p.pinned ? w.pinned : ""]),
		section(
			"event_log",
			[w.message, w.latest, w.type],
			i.eventLog,
			(e) => [`${e.log}: ${e.source} ${e.id}\n${e.message}`, e.count > 1 ? `${when(e.time)}\n${e.count}×` : when(e.time), word(w.levels, e.level)],
			(e) => e.level !== "warning",
		),
		isWindows(i)
			? section("accounts", [name, "RID", t.common.role], i.accounts, (a) => [a.name, String(a.uid), a.admin ? t.common.admin : ""])
			: section("accounts", [name, "UID", "Shell", t.common.role], i.accounts, (a) => [a.name, String(a.uid), a.shell, a.admin ? t.common.admin : ""]),
		section("logins", [name, w.from, t.common.since], i.logins, (l) => [l.user, l.from || l.terminal, when(l.since)]),
		section("certificates", [w.file, name, t.invites.ends], i.certificates, (c) => [c.path, c.subject, dayOf(Number(c.notAfter), language)]),
		section("backups", [w.file, w.newest], i.backups, (b) => [b.path, b.time > 0n ? when(b.time) : t.common.never], (b) => b.time === 0n),
		section("packages", [name, t.overview.version], i.packages, (p) => [`${p.name}\n${p.bundle}`, p.version]),
	].filter((s) => s.rows.length > 0);
}
