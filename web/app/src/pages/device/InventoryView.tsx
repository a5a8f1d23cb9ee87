import { type ReactElement, useState } from "react";
import { useRunnable } from "../../api/jobs";
import { hardwareFacts, systemFacts } from "../../device/facts";
import { isWindows, type Row, type Section, sectionsOf } from "../../device/sections";
import type { Inventory } from "../../gen/inventory_pb";
import { useTask } from "../../jobs/Act";
import { useLanguage } from "../../lib/settings";
import { useJobText } from "../../text/jobs";
import { useSentences } from "../../text/sentences";
import { word } from "../../text/word";
import { Facts } from "../../ui/Facts";
import { type Cell, List } from "../../ui/List";
import { More } from "../../ui/More";
import { Card, Empty, Name, Search, Time } from "../../ui/parts";
import { ServiceMenu } from "./ServiceMenu";
import { useText } from "./text";

/** All that a machine says about itself, with one filter for every list. */
export function InventoryView({ device, inventory, reported }: { device: string; inventory: Inventory; reported: number }): ReactElement {
	const t = useText();
	const w = t.inventory;
	const inLanguage = useSentences();
	const [filter, setFilter] = useState("");
	const sections = sectionsOf(inventory, filter, t, useLanguage());
	const [dialog, open] = useTask();
	const runnable = useRunnable()?.has(device);
	const serviceMenu = (service: string): ReactElement => <ServiceMenu device={device} service={service} open={open} />;
	const whole = filter.trim() === "";
	const lists = Number(inventory.updates?.listsTime ?? 0);
	const { programs } = inventory;
	const programCount = programs?.unknown === "" ? String(programs.outdated) : [t.state.unknown, inLanguage(programs?.unknown ?? "")].filter(Boolean).join(": ");
	const programState = (
		<span>
			<Name className="whole">{programCount}</Name> {Number(programs?.time) > 0 && <>(<Time ms={Number(programs?.time)} />)</>}
		</span>
	);
	return (
		<div className="stack">
			<div className="bar">
				<Search value={filter} set={setFilter} label={w.filter} />
				<span className="dim small nowrap">
					{t.common.knownSince} <Time ms={reported} />
				</span>
			</div>
			<div className="cards">
				{whole && (
					<>
						<Card title={t.common.system}>
							<Facts list={[...systemFacts(inventory, t), [w.lists, lists > 0 && <Time ms={lists} />], [w.sections.programs, isWindows(inventory) && programState]]} />
						</Card>
						<Card title={w.sections.hardware}>
							<Facts list={hardwareFacts(inventory, t)} />
						</Card>
					</>
				)}
				{sections.map((s) => (
					<SectionCard key={s.name} section={s} acts={s.name === "services" && runnable ? serviceMenu : undefined} />
				))}
				{whole && inventory.unread.length > 0 && (
					<Card title={w.unread}>
						<Facts list={inventory.unread.map((u) => [word(w.sections, u.section), inLanguage(u.reason) || u.cause])} />
					</Card>
				)}
			</div>
			{!whole && sections.length === 0 && (
				<Empty icon="search" title={t.common.noMatch}>
					{t.common.noMatchHint}
				</Empty>
			)}
			{dialog}
		</div>
	);
}

/** acts gives what can be done with a row, by its first cell. */
function SectionCard({ section: { name, headers, rows }, acts }: { section: Section; acts?: (name: string) => ReactElement }): ReactElement {
	const t = useText();
	const w = useJobText();
	const cells = headers.map(
		(header, column): Cell<[number, Row]> => ({
			header,
			cell: ([, row]) => {
				const text = row.cells[column] || "–";
				const marked = row.marked && column === headers.length - 1;
				return <Name className={`${text.length > 9 ? "whole" : ""} ${marked ? "attention" : ""}`}>{text}</Name>;
			},
		}),
	);
	if (acts) {
		cells.push({ header: w.actions, acts: true, cell: ([, row]) => acts(row.cells[0] ?? "") });
	}
	return (
		<Card title={t.inventory.sections[name]} actions={<span className="dim num">{rows.length}</span>} flush>
			<More rows={[...rows.entries()]} first={8}>
				{(shown) => <List rows={shown} id={([i, row]) => `${i} ${row.cells[0]}`} cells={cells} />}
			</More>
		</Card>
	);
}
