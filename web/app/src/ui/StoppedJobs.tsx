import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import type { RecordChange } from "../gen/records_pb";
import { useText } from "../text";
import { Loading, Name, Note } from "./parts";

/** The jobs that stop because these changes take machines from their customers. */
export function StoppedJobs({ records }: { records: RecordChange[] }): ReactElement | null {
	const t = useText();
	const machines = records.flatMap((r) => {
		const customer = r.fields.find((f) => f.field === "customer");
		const site = r.fields.find((f) => f.field === "site");
		return customer?.before ? { node: r.id, customer: customer.after, site: site?.after } : [];
	});
	const { data, error } = useQuery({
		queryKey: ["jobs", "move", machines],
		queryFn: async ({ signal }) => {
			// The schemas of jobs are fetched only where they are needed.
			const { jobs } = await import("../api/jobs");
			return jobs.previewMove({ machines }, { signal });
		},
		enabled: machines.length > 0,
		gcTime: 0,
		retry: false,
	});
	if (machines.length === 0 || data?.jobs.length === 0) {
		return null;
	}
	if (error) {
		return <Note tone="warn">{t.edit.jobsUnknown}</Note>;
	}
	if (data === undefined) {
		return <Loading rows={1} />;
	}
	return (
		<Note tone="warn">
			<strong>{t.edit.jobsStop}</strong>
			<ul>
				{data.jobs.map(({ job, devices }) => (
					<li key={job?.id}>
						<Name className="whole">{`${[job?.terms?.name, job?.summary].filter(Boolean).join(", ")} (${devices.join(", ")})`}</Name>
					</li>
				))}
			</ul>
		</Note>
	);
}
