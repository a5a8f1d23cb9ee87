import type { Inventory } from "../gen/inventory_pb";
import { figure } from "../lib/units";
import type { Text } from "../text";
import type { Fact } from "../ui/Facts";
import { Badge, Time } from "../ui/parts";
import { isWindows } from "./sections";

const yesNo = (value: boolean | undefined, t: Text): string => (value === undefined ? t.state.unknown : value ? t.common.yes : t.common.no);
const joined = (...parts: (string | false | undefined)[]): string => parts.filter(Boolean).join(", ");

function software({ os, agentVersion }: Inventory, t: Text): Fact[] {
	return [
		[t.common.system, os && (os.name === "windows" || os.prettyName.includes(os.version) ? os.prettyName : joined(os.prettyName || os.name, os.version))],
		[t.inventory.kernel, joined(os?.kernel, os?.arch)],
		["warren", agentVersion],
	];
}

/** All that a private machine sends. */
export function privateFacts(i: Inventory, t: Text): Fact[] {
	return [...software(i, t), [t.inventory.encrypted, yesNo(i.diskEncrypted, t)], [t.inventory.screenLock, yesNo(i.screenLock, t)]];
}

export function systemFacts(i: Inventory, t: Text): Fact[] {
	return [[t.inventory.hostname, i.hostname], ...software(i, t), [t.inventory.booted, i.bootTime > 0n && <Time ms={Number(i.bootTime)} />]];
}

export function hardwareFacts({ hardware: h }: Inventory, t: Text): Fact[] {
	if (h === undefined) {
		return [];
	}
	return [
		[t.inventory.model, joined(h.model.toLowerCase().startsWith(h.vendor.toLowerCase()) ? h.model : `${h.vendor} ${h.model}`.trim(), h.virtual && t.inventory.virtual)],
		[t.inventory.serial, h.serial],
		[t.inventory.firmware, h.firmware],
		[t.charts.panels.cpu, joined(h.cpu, h.cores > 0 && t.inventory.cores(h.cores))],
		[t.charts.panels.memory, h.memoryBytes > 0n && figure(h.memoryBytes, "bytes", t.common.decimal)],
	];
}

/** What a technician looks at first. What could not be read says so, and never passes for well. */
export function conditionFacts(i: Inventory, t: Text): Fact[] {
	const w = t.inventory;
	const unknown = <span className="dim">{t.state.unknown}</span>;
	const unread = (section: string): boolean => i.unread.some((u) => u.section === section);
	const failed = i.services.filter((s) => s.state === "failed").length;
	const failing = i.disks.filter((d) => d.health === "failing").length;
	const healthy = i.disks.filter((d) => d.health === "ok").length;
	const signed = Number(i.antivirus?.signaturesTime);
	const found = i.antivirus?.findings.length ?? 0;
	const windows = isWindows(i);
	const scanner = windows && i.antivirus?.running === false ? <Badge tone="warn">{`${i.antivirus.name}: ${w.unprotected}`}</Badge> : i.antivirus?.name;
	const current = i.antivirus?.signaturesCurrent;
	const warnings = i.eventLog.filter((e) => e.level === "warning").length;
	return [
		[w.sections.services, failed > 0 ? <Badge tone="bad">{w.failed(failed)}</Badge> : unread("services") ? unknown : w.noneFailed],
		[w.sections.disk_health, failing > 0 ? <Badge tone="bad">{w.failing(failing)}</Badge> : healthy > 0 ? w.healthy(healthy, i.disks.length) : unknown],
		[w.reboot, i.rebootRequired ? <Badge tone="warn">{t.common.yes}</Badge> : i.rebootRequired === undefined ? unknown : t.common.no],
		[w.sections.firewall, i.firewall === undefined ? unknown : i.firewall.enabled ? joined(w.on, i.firewall.name) : <Badge tone="warn">{w.off}</Badge>],
		[w.sections.antivirus, found > 0 ? <Badge tone="bad">{w.found(found)}</Badge> : (scanner ?? (windows && (unread("antivirus") ? unknown : <Badge tone="warn">{w.off}</Badge>)))],
		[w.signatures, i.antivirus && (current ? w.current : signed > 0 ? <Time ms={signed} /> : <Badge tone="warn">{current === false ? w.outdated : t.common.never}</Badge>)],
		[w.encrypted, i.diskEncrypted === undefined ? unknown : yesNo(i.diskEncrypted, t)],
		[w.sections.logins, joined(...new Set(i.logins.map((l) => l.user))) || (unread("logins") ? unknown : w.nobody)],
		[w.sections.event_log, windows && (i.eventLog.length > 0 ? w.logged(i.eventLog.length - warnings, warnings) : unread("event_log") ? unknown : w.noneLogged)],
	];
}
