import type { ReactElement } from "react";
import { isAgentless, type Listed, listOf, type DeviceSetSource, toneOfPolled } from "../../agentless/model";
import { useAgentless, useDeviceSetSources } from "../../api/agentless";
import { useListedOf, useDeviceSetSourcesOf } from "../../api/ofCustomer";
import { useDevices } from "../../api/queries";
import type { Customer } from "../../gen/customers_pb";
import { shortSite } from "../../lib/customer";
import { href } from "../../lib/router";
import { stateWord, toneOf } from "../../lib/state";
import { roleWord } from "../../text";
import { word } from "../../text/word";
import { List } from "../../ui/List";
import { More } from "../../ui/More";
import { Await, Badge, Card, Name, Note, type Tone } from "../../ui/parts";
import { useText } from "./text";

/** A device, or a device set in place of its devices. */
interface Row {
	id: string;
	name: string;
	to: string;
	/** What it is, and where. */
	details: string[];
	state: string;
	tone: Tone;
}

type Text = ReturnType<typeof useText>;

function rowOfDevice(d: Listed, t: Text): Row {
	const kind = isAgentless(d) ? word(t.agentless.classes, d.agentless?.class || "other") : d.role === "device" ? "" : roleWord(d.role, t);
	return { id: d.id, name: d.name, to: href("devices", d.id), details: [kind, shortSite(d.site, d.customer)], state: stateWord(d, t), tone: toneOf(d) };
}

function rowOfDeviceSet(s: DeviceSetSource, t: Text): Row {
	const row = { id: s.id, name: s.name, to: listOf(s), details: [t.agentless.countOf[s.class](s.devices), shortSite(s.site, s.customer)] };
	const fault = s.state === "online" ? (["offline", "unknown"] as const).find((state) => s.counts[state] > 0) : undefined;
	if (fault === undefined) {
		return { ...row, state: t.state[s.state], tone: toneOfPolled(s.state) };
	}
	return { ...row, state: `${s.counts[fault]} ${t.state[fault]}`, tone: "warn" };
}

const urgency = (row: Row): number => ["warn", "bad"].indexOf(row.tone);

/** Lists the machines and other devices of a customer, those with a fault first. */
export function Devices({ customer: { code: customer, online, machines } }: { customer: Customer }): ReactElement {
	const t = useText();
	const members = useDevices();
	const polled = [useAgentless(), useDeviceSetSources()];
	const unanswered = polled.some(({ error }) => error !== undefined);
	const complete = !unanswered && polled.every(({ data }) => data !== undefined);
	const devices = useListedOf(customer).filter((d) => !d.revoked);
	const deviceSets = useDeviceSetSourcesOf(customer);
	const rows = [...devices.map((d) => rowOfDevice(d, t)), ...deviceSets.map((s) => rowOfDeviceSet(s, t))];
	rows.sort((a, b) => urgency(b) - urgency(a) || a.name.localeCompare(b.name));
	return (
		<Card title={t.customers.devices} actions={rows.length > 0 && <a href={href("devices")}>{unanswered ? t.device.allDevices : t.customers.onlineOf(online, machines)}</a>} flush>
			{unanswered && (
				<div className="pad">
					<Note tone="warn">{t.customers.devicesUnknown}</Note>
				</div>
			)}
			<Await query={members}>{() => (rows.length > 0 ? <Table rows={rows} /> : complete && <p className="pad dim">{t.customers.noDevices}</p>)}</Await>
		</Card>
	);
}

function Table({ rows }: { rows: Row[] }): ReactElement {
	const t = useText();
	const name = (row: Row): ReactElement => (
		<>
			<a href={row.to}>
				<Name className="whole">{row.name}</Name>
			</a>
			<div className="dim small">
				<Name className="whole">{row.details.filter(Boolean).join(" · ")}</Name>
			</div>
		</>
	);
	return (
		<More rows={rows} first={10}>
			{(shown) => (
				<List
					rows={shown}
					id={(row) => row.id}
					cells={[
						{ header: t.common.name, cell: name },
						{ header: t.common.state, cell: (row) => <Badge tone={row.tone === "off" ? "" : row.tone}>{row.state}</Badge> },
					]}
				/>
			)}
		</More>
	);
}
