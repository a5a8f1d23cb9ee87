import { type ReactElement, useState } from "react";
import { useMine } from "../../api/queries";
import type { Desk, Shown } from "../../desk/desk";
import { JobDialog } from "../../jobs/JobDialog";
import { href } from "../../lib/router";
import { Button } from "../../ui/parts";
import { useText } from "./text";

/** The button that reboots the device, for those who may, and then a link to that job. */
export default function Restart({ desk, shown, device }: { desk: Desk; shown: Shown; device: string }): ReactElement | null {
	const t = useText();
	const [asking, setAsking] = useState(false);
	const place = useMine().data?.places.find((p) => p.device === device);
	if (!place?.verbs.includes("run") || !place.users.includes("root")) {
		return null;
	}

	const started = (job: string): void => desk.expectRestart(job);
	return (
		<>
			{shown.restartJob !== undefined && (
				<a className="small" href={href("jobs", shown.restartJob)}>
					{t.desk.restartJob}
				</a>
			)}
			<Button look="plain" slim icon="power" aria-label={t.desk.restart} disabled={shown.phase !== "open"} onClick={() => setAsking(true)} />
			{asking && <JobDialog task={{ selector: [device], form: { kind: "reboot" }, complete: true, note: t.desk.restartNote, started }} close={() => setAsking(false)} />}
		</>
	);
}
