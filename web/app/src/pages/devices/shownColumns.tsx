import { type ReactElement, useMemo } from "react";
import { iconOfClass, type Listed } from "../../agentless/model";
import { useMine, useWhoami } from "../../api/queries";
import { go, href } from "../../lib/router";
import { stateWord, toneOf } from "../../lib/state";
import { allows } from "../../site/model";
import { openTerminal } from "../../term/tabs";
import { Icon } from "../../ui/Icon";
import { Badge, Button, Dot } from "../../ui/parts";
import type { Column } from "../../ui/VirtualTable";
import { useChosenIds, useColumns } from "./columns";
import type { Line } from "./lines";
import { useText } from "./text";

/** The name, the columns that are chosen, and the ways to a terminal, a desktop and a job. */
export function useShownColumns(chosen: ReadonlyMap<string, Listed> | undefined, choose: (d: Listed) => void, act: (d: Listed) => void): Column<Line>[] {
	const t = useText();
	const self = useWhoami().data?.node;
	const places = useMine().data?.places;
	const verbsById = useMemo(() => new Map(places?.map((p) => [p.device, p.verbs])), [places]);
	const others = useColumns();
	const ids = useChosenIds();
	return useMemo(
		(): Column<Line>[] => [
			{
				id: "name",
				header: t.common.name,
				value: (d) => d.name.toLowerCase(),
				cell: (d) => (
					<span className="with-dot">
						{chosen && <input type="checkbox" className="choose" aria-label={t.edit.select(d.name)} checked={chosen.has(d.id)} onChange={() => choose(d)} />}
						<Dot tone={toneOf(d)} label={stateWord(d, t)} />
						<a href={href("devices", d.id)} className="name" title={d.name}>
							<bdi>{d.name}</bdi>
						</a>
					</span>
				),
			},
			...others.filter((c) => ids.includes(c.id)),
			{
				id: "open",
				header: t.devices.actions,
				acts: true,
				hide: "s",
				right: true,
				cell: (d) => <Acts device={d} isSelf={d.id === self} verbs={verbsById.get(d.id)} act={act} />,
			},
		],
		[t, self, verbsById, chosen, choose, act, others, ids],
	);
}

function Acts({ device: d, isSelf, verbs, act }: { device: Listed; isSelf: boolean; verbs: string[] | undefined; act: (d: Listed) => void }): ReactElement | null {
	const t = useText();
	if (isSelf) {
		return <Badge tone="accent">{t.devices.thisOne}</Badge>;
	}
	if (d.agentless) {
		return (
			<span className="class-mark dim">
				<Icon name={iconOfClass(d.agentless.class)} />
			</span>
		);
	}
	return d.role === "client" ? null : (
		<span className="device-acts">
			{d.online && allows(verbs, "shell") && <Button slim look="plain" icon="terminal" aria-label={t.palette.openTerminal(d.name)} onClick={() => openTerminal(d.id, d.name)} />}
			{d.online && allows(verbs, "view", "control") && <Button slim look="plain" icon="devices" aria-label={t.devices.openDesktop(d.name)} onClick={() => go(href("devices", d.id, "desktop"))} />}
			{allows(verbs, "run") && <Button slim look="plain" icon="more" aria-label={t.devices.actOn(d.name)} onClick={() => act(d)} />}
		</span>
	);
}
