import { type ReactElement, useState } from "react";
import type { Inventory } from "../gen/inventory_pb";
import { useLanguage } from "../lib/settings";
import { useText } from "../text";
import { word } from "../text/word";
import { Facts } from "../ui/Facts";
import { List } from "../ui/List";
import { More } from "../ui/More";
import { Card, Empty, Name, Search, Time } from "../ui/parts";
import { hardwareFacts, systemFacts } from "./facts";
import { type Section, sectionsOf } from "./sections";

/** All that a machine says about itself, with one filter for every list. */
export function InventoryView({ inventory, reported }: { inventory: Inventory; reported: number }): ReactElement {
	const t = useText();
	const w = t.inventory;
	const [filter, setFilter] = useState("");
	const sections = sectionsOf(inventory, filter, t, useLanguage());
	const whole = filter.trim() === "";
	const lists = Number(inventory.updates?.listsTime ?? 0);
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
							<Facts list={[...systemFacts(inventory, t), [w.lists, lists > 0 && <Time ms={lists} />]]} />
						</Card>
						<Card title={w.sections.hardware}>
							<Facts list={hardwareFacts(inventory, t)} />
						</Card>
					</>
				)}
				{sections.map((s) => (
					<SectionCard key={s.name} section={s} />
				))}
				{whole && inventory.unread.length > 0 && (
					<Card title={w.unread}>
						<Facts list={inventory.unread.map((u) => [word(w.sections, u.section), u.reason || u.cause])} />
					</Card>
				)}
			</div>
			{!whole && sections.length === 0 && (
				<Empty icon="search" title={t.common.noMatch}>
					{t.common.noMatchHint}
				</Empty>
			)}
		</div>
	);
}

function SectionCard({ section: { name, headers, rows } }: { section: Section }): ReactElement {
	const t = useText();
	return (
		<Card title={t.inventory.sections[name]} actions={<span className="dim num">{rows.length}</span>} flush>
			<More rows={[...rows.entries()]} first={8}>
				{(shown) => (
					<List
						rows={shown}
						id={([i]) => String(i)}
						cells={headers.map((header, column) => ({
							header,
							cell: ([, row]) => {
								const text = row.cells[column] || "–";
								const marked = row.marked && column === headers.length - 1;
								return <Name className={`${text.length > 9 ? "whole" : ""} ${marked ? "attention" : ""}`}>{text}</Name>;
							},
						}))}
					/>
				)}
			</More>
		</Card>
	);
}
