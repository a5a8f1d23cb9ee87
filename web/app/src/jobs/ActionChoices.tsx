import { type ReactElement, useState } from "react";
import { useScripts } from "../api/scripts";
import type { Device } from "../gen/local_pb";
import type { LibraryScript } from "../gen/script_pb";
import { customerCode } from "../lib/customer";
import { finder } from "../lib/filter";
import { useJobText } from "../text/jobs";
import { type Choice, ChoiceDialog, ChoiceList } from "../ui/Choices";
import { useOffers } from "./Act";
import { JobDialog, type Task } from "./JobDialog";

/** Offers every action and library script for one machine in one list, and then opens the chosen one's dialog. */
export default function ActionChoices({ device, close }: { device: Device; close: () => void }): ReactElement {
	const w = useJobText();
	const [text, setText] = useState("");
	const [task, setTask] = useState<Task>();
	const [isChoosing, setChoosing] = useState(true);
	const selector = [device.id];
	const offers = useOffers(selector);
	const scripts = useScripts().data?.scripts.filter((s) => fits(s, device)) ?? [];

	const choices = [
		...offers.map(({ label, task: offered }, i): Choice => ({ id: `action-${i}`, label, hint: "", icon: "jobs", run: () => setTask(offered) })),
		...scripts
			.toSorted((a, b) => Number(a.starter) - Number(b.starter))
			.map((library): Choice => ({ id: `script-${library.name}`, label: library.name, hint: w.script, icon: "file", run: () => setTask({ selector, form: { kind: "script", library } }) })),
	];
	const found = choices.filter((c) => finder(text)(c.label));
	const title = w.actionsOn(device.name);
	return (
		<>
			<ChoiceDialog open={isChoosing} setOpen={close} title={title}>
				<ChoiceList {...{ title, text, setText, found }} placeholder={`${device.name}: ${w.findAction}`} close={() => setChoosing(false)} />
			</ChoiceDialog>
			{task && <JobDialog task={task} close={close} />}
		</>
	);
}

function fits(script: LibraryScript, device: Device): boolean {
	const isForSystem = script.system === "" || (script.system === "windows") === (device.os === "windows");
	const isForCustomer = ["", "*", customerCode(device.customer)].includes(script.customer);
	return script.problem === "" && isForSystem && isForCustomer;
}
