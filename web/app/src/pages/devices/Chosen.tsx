import { type ReactElement, useState } from "react";
import { isAgentless, type Listed, deviceSetClasses } from "../../agentless/model";
import { useWhoami } from "../../api/queries";
import { mostLines } from "../../chart/panels";
import Act from "../../jobs/Act";
import { PolledActs } from "../../jobs/PolledActs";
import { managesDevice } from "../../lib/manages";
import { useTitle } from "../../lib/page";
import { go, href } from "../../lib/router";
import { EditDevices } from "../../ui/EditDevices";
import { Button } from "../../ui/parts";
import { page as comparePage } from "../compare/page";
import { useText } from "./text";

/** What can be done with the machines that are selected in the list. */
export default function Chosen({ devices, edited }: { devices: Listed[]; edited: () => void }): ReactElement {
	const t = useText();
	const compareTitle = useTitle(comparePage);
	const who = useWhoami().data;
	const [editing, setEditing] = useState(false);
	const ids = devices.map((d) => d.id);
	const members = devices.filter((d) => !isAgentless(d));
	const alike = deviceSetClasses.find((name) => devices.every((d) => d.agentless?.class === name && d.agentless.actions.length > 0));
	return (
		<>
			{alike && ids.length > 0 && <PolledActs of={alike} selector={ids} count={ids.length} slim />}
			{members.length > 0 && <Act devices={members.map((d) => d.id)} slim main />}
			{members.length > 0 && members.every((d) => managesDevice(who, d)) && (
				<Button slim onClick={() => setEditing(true)}>
					{t.edit.open}
				</Button>
			)}
			{ids.length > 1 && ids.length <= mostLines && (
				<Button slim onClick={() => go(href("compare", ...ids))}>
					{compareTitle}
				</Button>
			)}
			{members.length > 0 && members.length < devices.length && <span className="small">{t.devices.membersOnly(devices.length - members.length)}</span>}
			{editing && (
				<EditDevices
					devices={members}
					close={(changed) => {
						setEditing(false);
						if (changed) {
							edited();
						}
					}}
				/>
			)}
		</>
	);
}
