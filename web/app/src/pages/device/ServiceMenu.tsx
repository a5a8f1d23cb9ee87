import type { ReactElement } from "react";
import { Menu } from "../../jobs/Act";
import type { Task } from "../../jobs/JobDialog";
import { useJobText } from "../../text/jobs";
import { Button } from "../../ui/parts";

export function ServiceMenu({ device, service, open }: { device: string; service: string; open: (task: Task) => void }): ReactElement {
	const w = useJobText();
	return (
		<Menu
			items={Object.entries(w.serviceVerbs).map(([serviceVerb, label]) => ({
				label,
				act: () => open({ selector: [device], form: { kind: "service", names: service, serviceVerb }, complete: true }),
			}))}
		>
			<Button slim look="plain" icon="more" aria-label={w.serviceActions(service)} />
		</Menu>
	);
}
