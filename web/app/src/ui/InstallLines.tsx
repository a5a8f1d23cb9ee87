import { createClient } from "@connectrpc/connect";
import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { transport } from "../api/clients";
import { ReleaseService } from "../gen/release_pb";
import { useJoiningText } from "../text/joining";
import { Command, Fault } from "./parts";

/** The commands that download warren from the mesh and join with a link, or else how to publish packages. */
export function InstallLines({ link, windows }: { link: string; windows: boolean }): ReactElement | null {
	const w = useJoiningText().joining.lines;
	const { data, error } = useQuery({ queryKey: ["install-lines", link], queryFn: () => createClient(ReleaseService, transport).installLines({ link }), gcTime: 0 });
	if (data === undefined) {
		return error === null ? null : <Fault error={error} />;
	}
	const published = [
		{ label: w.linux, line: data.linux },
		{ label: w.windows, line: windows ? data.windows : "" },
	].filter(({ line }) => line !== "");
	if (published.length === 0) {
		return (
			<p className="dim small">
				{w.unpublished} <code>warren update --publish -- FILES</code>
			</p>
		);
	}
	return (
		<div className="stack" data-install-lines>
			<p>{w.what(data.version)}</p>
			{published.map(({ label, line }) => (
				<div key={label} className="stack">
					<p className="dim">{label}</p>
					<Command text={line} link />
				</div>
			))}
			<h3>{w.otherwise}</h3>
		</div>
	);
}
