import { type ReactElement, useState } from "react";
import { useWhoami } from "../../api/queries";
import { useAct } from "../../lib/act";
import { download } from "../../lib/download";
import { useTitle } from "../../lib/page";
import { useRoute } from "../../lib/router";
import { selectorOf } from "../../search/query";
import { SelectorField } from "../../search/SelectorField";
import { word } from "../../text/word";
import { Button, Card, Fault, PageHead } from "../../ui/parts";
import { Select } from "../../ui/Select";
import { say } from "../../ui/toast";
import { page } from "./page";
import { reportService } from "./queries";
import { ScheduleDialog } from "./ScheduleDialog";
import { Schedules } from "./Schedules";
import { useText } from "./text";

export default function Reports(): ReactElement {
	const t = useText();
	const title = useTitle(page);
	const w = t.reports;
	const admin = useWhoami().data?.admin;
	const { query } = useRoute();
	const [report, setReport] = useState(query.get("name") ?? "health");
	const [machines, setMachines] = useState(query.get("of") ?? "");
	const [format, setFormat] = useState("html");
	const [days, setDays] = useState("30");
	const [scheduling, setScheduling] = useState(false);
	const { busy, error, run } = useAct();
	const choice = { report, format, selector: selectorOf(machines), timezone: new Intl.DateTimeFormat().resolvedOptions().timeZone };
	const hasPeriod = report === "availability" || report === "changes";
	const render = async (): Promise<void> => {
		const file = await reportService.render({ ...choice, since: hasPeriod ? BigInt(Date.now() - Number(days) * 86_400_000) : 0n });
		download(file.filename, file.content);
		say(`${file.filename}: ${t.devices.shown(file.machines, file.machines)}`);
	};
	return (
		<div className="page">
			<PageHead title={title} sub={w.sub} />
			<div className="cards">
				<Card title={w.create}>
					<form
						className="stack"
						onSubmit={(e) => {
							e.preventDefault();
							void run(render);
						}}
					>
						<Select label={w.report} note={word(w.contents, report)} value={report} set={setReport} options={Object.entries(w.names)} />
						<SelectorField value={machines} set={setMachines} />
						{hasPeriod && <Select label={t.charts.period} value={days} set={setDays} options={Object.entries(w.days)} />}
						<Select label={w.format} value={format} set={setFormat} options={Object.entries(w.formats)} />
						<div className="bar">
							<Button type="submit" look="main" icon="save" disabled={busy}>
								{w.download}
							</Button>
							{admin && <Button onClick={() => setScheduling(true)}>{w.schedule}</Button>}
						</div>
						{error !== null && <Fault error={error} />}
					</form>
				</Card>
				{admin && <Schedules />}
			</div>
			{scheduling && <ScheduleDialog choice={choice} close={() => setScheduling(false)} />}
		</div>
	);
}
