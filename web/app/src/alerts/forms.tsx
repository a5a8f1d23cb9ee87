import { type ReactElement, useState } from "react";
import { useListed } from "../api/agentless";
import { customerName, useCustomerNames, useCustomers } from "../api/customers";
import { useReceivers } from "../api/fleet";
import type { ReceiversFile, ReceiversItem } from "../gen/receivers_pb";
import { belongsTo } from "../lib/customer";
import { word } from "../text/word";
import { CustomerField } from "../ui/CustomerField";
import { TextField } from "../ui/parts";
import { Select } from "../ui/Select";
import { Choice, ListField, MailServer, ownZone, SecretField, Several, useDraft, ZoneField } from "./fields";
import { type Edit, isForTickets, itemsOf, valuesOf } from "./file";
import { ReceiversForm } from "./ReceiversForm";
import { useText } from "./text";

interface Props {
	file: ReceiversFile;
	/** What is changed; a new one where it is missing. */
	item?: ReceiversItem;
	/** The code that a new one is for, or "". */
	customer: string;
	close: () => void;
}

const kinds = ["mail", "webhook", "teams", "url", "desk"] as const;

/** A new receiver gets a route too, and the first one for mail a server. */
export function ReceiverDialog({ file, item, customer, close }: Props): ReactElement {
	const t = useText();
	const w = t.told;
	const receiver = useDraft(item?.fields, item ? {} : { name: customer });
	const route = useDraft({}, { customer });
	// It gets the alerts of all customers only if somebody chooses that.
	const hasCustomers = useCustomers().data?.boundaries;
	const [hasAudience, setHasAudience] = useState(customer !== "" || !hasCustomers);
	const chooseAudience = (code: string): void => {
		setHasAudience(true);
		route.set({ customer: code });
	};
	const settings = useDraft(itemsOf(file, "")[0]?.fields);
	const [kind, setKind] = useState(kinds.find((k) => item?.fields[k]) ?? "mail");
	const choose = (to: string): void => {
		setKind(to as typeof kind);
		const kept = to === "webhook" ? [to, "token"] : [to];
		const fields = Object.fromEntries([...kinds, "token"].map((key) => [key, kept.includes(key) ? (receiver.before[key] ?? "") : ""]));
		receiver.set({ ...fields, desk: to === "desk" ? "true" : "", tickets: to === "desk" ? "" : receiver.get("tickets") });
	};
	const tickets = receiver.get("tickets") !== "";
	const needsServer = kind === "mail" && !settings.before["smtp.server"];
	const edits = (): Edit[] => [
		{ section: "", fields: needsServer ? settings.changes() : {} },
		{ section: "receivers", id: item?.id, fields: { ...receiver.changes(), ...(kind === "desk" ? { console: "" } : {}) } },
		...(item ? [] : [{ section: "routes" as const, fields: { ...route.changes(), ...(tickets ? { severity: "" } : {}), to: receiver.get("name") } }]),
	];
	return (
		<ReceiversForm title={item ? w.changeReceiver(item.id) : w.add} {...{ file, edits, close }}>
			<TextField label={t.common.name} {...receiver.of("name")} required autoFocus />
			<Select label={w.kind} value={kind} set={choose} options={Object.entries(w.kinds)} />
			{kind === "mail" && <ListField label={w.addresses} note={w.commas} {...receiver.of("mail")} required />}
			{kind !== "mail" && kind !== "desk" && <SecretField label={w.url} note={w.urlNotes[kind]} draft={receiver} name={kind} />}
			{kind === "webhook" && <SecretField label={w.token} draft={receiver} name="token" optional />}
			{kind !== "desk" && <Choice label={w.gets} {...receiver.of("tickets")} options={w.contents} />}
			{tickets && kind !== "webhook" && <p className="dim small">{w.ticketsNote}</p>}
			{needsServer && <MailServer draft={settings} required />}
			<Choice label={w.language} {...receiver.of("language")} options={w.languages} />
			{kind !== "desk" && <TextField label={w.console} note={w.consoleNote} {...receiver.of("console")} />}
			{!item && (
				<>
					<CustomerField label={tickets ? w.ticketsOf : w.alertsOf} none={t.customers.all} value={hasAudience || kind === "desk" ? route.get("customer") : undefined} set={chooseAudience} />
					{!tickets && <Several label={w.severities} note={w.anyOf} {...route.of("severity")} options={Object.entries(t.alerts.severities)} />}
				</>
			)}
		</ReceiversForm>
	);
}

const clock = (time = ""): string => time.trim().replace("24:00", "00:00").replace(/^\d:/, "0$&");

export function RouteDialog({ file, item, customer, close }: Props): ReactElement {
	const t = useText();
	const w = t.told;
	const route = useDraft(item?.fields, item ? {} : { customer });
	const customers = useCustomers().data?.customers ?? [];
	const chosen = valuesOf(route.get("customer"));
	const receivers = useReceivers().data ?? [];
	// A route without customers would give some customers' receiver the alerts of all. So the customers
	// of a new route follow its receivers, until the person chooses them.
	const [followsReceivers, setFollowsReceivers] = useState(!item);
	const chooseReceivers = (to: string): void => {
		const theirs = receivers.filter((r) => valuesOf(to).includes(r.name)).flatMap((r) => r.customers);
		route.set({ to, ...(followsReceivers && { customer: [...new Set(theirs)].join("\n") || (customer ?? "") }) });
	};
	const chooseCustomers = (codes: string): void => {
		setFollowsReceivers(false);
		route.set({ customer: codes });
	};
	const sites = new Set(useListed().flatMap((d) => (d.site !== "" && (chosen.length === 0 || chosen.some((code) => belongsTo(code, d.customer))) ? d.site : [])));
	const [from = "", until = ""] = route.get("hours").split("-").map(clock);
	const setHours = (a: string, b: string): void => route.set({ hours: a + b === "" ? "" : `${a}-${b}` });
	const timed = route.get("days") + route.get("hours") !== "";
	const fileZone = itemsOf(file, "")[0]?.fields.timezone;
	const zone = route.get("timezone") || fileZone || ownZone();
	const edits = (): Edit[] => [{ section: "routes", id: item?.id, fields: { ...route.changes(), ...(timed && !fileZone ? { timezone: zone } : {}) } }];
	return (
		<ReceiversForm title={item ? w.changeRoute : w.addRoute} {...{ file, edits, close }}>
			<Several label={w.to} value={route.get("to")} set={chooseReceivers} options={itemsOf(file, "receivers").map((r) => [r.id, r.id])} />
			{customers.length + chosen.length > 0 && <Several label={w.customers} note={w.anyOf} value={route.get("customer")} set={chooseCustomers} options={customers.map((c) => [c.code, customerName(c)])} />}
			{(sites.size > 0 || route.get("site") !== "") && <Several label={w.sites} note={w.anyOf} {...route.of("site")} options={[...new Set([...valuesOf(route.get("site")), ...sites])].sort().map((s) => [s, s])} />}
			<Several label={w.severities} note={w.anyOf} {...route.of("severity")} options={Object.entries(t.alerts.severities)} />
			<ListField label={w.rules} note={w.emptyIsAll} {...route.of("alert")} />
			<Choice label={w.days} {...route.of("days")} options={w.dayNames} />
			<div className="field-row">
				<TextField type="time" label={w.from} value={from} set={(v) => setHours(v, until)} required={until !== ""} />
				<TextField type="time" label={w.until} value={until} set={(v) => setHours(from, v)} required={from !== ""} />
			</div>
			{timed && <ZoneField value={zone} set={route.of("timezone").set} />}
			<Choice label={w.after} {...route.of("after")} options={{ "": w.atOnce, ...Object.fromEntries(["5m", "15m", "30m", "1h", "4h"].map((d) => [d, w.unacknowledged(d)])) }} />
		</ReceiversForm>
	);
}

export function SettingsDialog({ file, close }: Pick<Props, "file" | "close">): ReactElement {
	const w = useText().told;
	const draft = useDraft(itemsOf(file, "")[0]?.fields);
	const heartbeat = draft.before["heartbeat.url"] ? "heartbeat.url" : "heartbeat";
	const edits = (): Edit[] => [{ section: "", fields: { ...draft.changes(), ...(draft.get(heartbeat) === "" ? { "heartbeat.every": "" } : {}) } }];
	return (
		<ReceiversForm title={w.settings} {...{ file, edits, close }}>
			<MailServer draft={draft} />
			<SecretField label={w.heartbeat} draft={draft} name={heartbeat} optional />
			<ZoneField value={draft.get("timezone") || "UTC"} set={draft.of("timezone").set} />
		</ReceiversForm>
	);
}

export function RemoveDialog({ file, item, close }: { file: ReceiversFile; item: ReceiversItem; close: () => void }): ReactElement {
	const w = useText().told;
	const section = item.section === "routes" ? "routes" : "receivers";
	return (
		<ReceiversForm title={section === "routes" ? w.removeRoute : w.removeReceiver(item.id)} edits={() => [{ section, id: item.id, remove: true }]} {...{ file, close }}>
			<p>{section === "routes" ? w.removeRouteWhat : w.removeWhat}</p>
		</ReceiversForm>
	);
}

/** Gives a function that says which alerts or tickets a route of a file matches. */
export function useRouteWords(): (route: ReceiversItem, file: ReceiversFile | undefined) => string {
	const t = useText();
	const nameOf = useCustomerNames();
	const ticketWords = ({ fields: f }: ReceiversItem): string => (f.customer ? `${valuesOf(f.customer).map(nameOf).join(", ")} · ${t.told.tickets}` : t.told.everyTicket);
	const alertWords = ({ fields: f }: ReceiversItem): string =>
		[
			valuesOf(f.customer).map(nameOf),
			valuesOf(f.site),
			valuesOf(f.severity).map((s) => word(t.alerts.severities, s)),
			valuesOf(f.alert),
			valuesOf(f.days).map((d) => word(t.told.dayNames, d)),
			valuesOf(f.hours),
			valuesOf(f.after).map(t.told.unacknowledged),
		]
			.flatMap((list) => list.join(", ") || [])
			.join(" · ") || t.told.everyAlert;
	return (route, file) => (isForTickets(file, route) ? ticketWords(route) : alertWords(route));
}
