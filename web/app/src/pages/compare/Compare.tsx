import { type ReactElement, useState } from "react";
import { isAgentless } from "../../agentless/model";
import { PolledBadge } from "../../agentless/parts";
import { useListedWith } from "../../api/agentless";
import { api } from "../../api/clients";
import { usePolled } from "../../api/polled";
import { useDevices } from "../../api/queries";
import Charts from "../../chart/Charts";
import { isIncidental, mostLines, panelsFor, valuePanels } from "../../chart/panels";
import type { Device } from "../../gen/local_pb";
import { useOfCustomer } from "../../lib/customer";
import { finder } from "../../lib/filter";
import { deviceOf } from "../../lib/named";
import { go, href } from "../../lib/router";
import { useSettled } from "../../lib/settled";
import { Await, Button, Card, Empty, Name, Note, PageHead, Search } from "../../ui/parts";
import { useText } from "./text";

/** The charts of the machines that the address names. */
export default function Compare({ args }: { args: string[] }): ReactElement {
	return <Await query={useDevices()}>{() => <Page names={args} />}</Await>;
}

function Page({ names }: { names: string[] }): ReactElement {
	const t = useText().compare;
	const [filter, setFilter] = useState("");
	const devices = useListedWith(names.slice(0, mostLines), useSettled(filter).trim());
	const ofCustomer = useOfCustomer();
	const comparable = devices.filter((d) => ofCustomer(d.customer) && !d.revoked && d.ownership !== "byod" && d.role !== "client" && d.state !== "no-access");
	const chosen = [...new Set(names.flatMap((name) => deviceOf(devices, name) ?? []))].slice(0, mostLines);
	const choose = (list: Device[]): void => go(href("compare", ...list.map((d) => d.id)));
	const has = finder(filter);
	const offered = comparable.filter((d) => !chosen.includes(d) && has(d.name)).slice(0, 6);
	// Until somebody chooses, the charts have the devices that are offered.
	const charted = chosen.length > 0 ? chosen : offered;
	return (
		<div className="page">
			<PageHead title={t.title} sub={t.sub(mostLines)} />
			{chosen.length > 0 && (
				<div className="bar">
					{chosen.map((d) => (
						<span key={d.id} className="chip">
							<a href={href("devices", d.id)}>
								<Name>{d.name}</Name>
							</a>
							{isAgentless(d) && !d.online && <PolledBadge state={d.state} />}
							<Button slim look="plain" icon="close" aria-label={t.remove(d.name)} onClick={() => choose(chosen.filter((c) => c !== d))} />
						</span>
					))}
				</div>
			)}
			{chosen.length < mostLines ? (
				<div className="bar">
					<Search value={filter} set={setFilter} label={t.find} />
					{offered.map((d) => (
						<Button key={d.id} slim icon="plus" aria-label={t.add(d.name)} onClick={() => choose([...chosen, d])}>
							<Name>{d.name}</Name>
						</Button>
					))}
				</div>
			) : (
				<Note>{t.full}</Note>
			)}
			{chosen.length === 0 && offered.length > 0 && <p className="dim">{t.none}.</p>}
			{charted.length > 0 ? (
				<Compared machines={charted} />
			) : (
				<Card flush>
					<Empty icon="compare" title={t.none} />
				</Card>
			)}
		</div>
	);
}

const mostValues = 8;

/** The usual charts, after one for each value that the sensors among the machines measure. */
function Compared({ machines }: { machines: Device[] }): ReactElement {
	const sensors = machines.filter(isAgentless).map((d) => d.id);
	const values = usePolled(
		["sensor values", sensors],
		async (call) => {
			const answers = await Promise.all(sensors.map((device) => api.search.describe({ device }, call)));
			return answers.flatMap(({ hit, inventory }) => Object.keys(hit?.summary?.readings?.values ?? {}).map((name): [string, string] => [name, inventory?.sensor?.units[name] ?? ""]));
		},
		{ every: 60_000, enabled: sensors.length > 0 && machines.length > 1, keep: true },
	).data;
	// Those that most of them measure come first. The title names every unit, since sensors may differ in it.
	const unitsOf = (name: string): string[] => values?.flatMap(([other, unit]) => (other === name ? unit : [])) ?? [];
	const names = [...new Set(values?.map(([name]) => name))].filter((name) => !isIncidental(name));
	const common = names.sort((a, b) => unitsOf(b).length - unitsOf(a).length || a.localeCompare(b)).slice(0, mostValues);
	const panels = valuePanels(common.map((name) => [name, [...new Set(unitsOf(name))].filter(Boolean).join(", ")]));
	return <Charts machines={machines} panels={[...panels, ...panelsFor(machines)]} />;
}
