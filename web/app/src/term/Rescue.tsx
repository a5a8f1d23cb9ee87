import { useQuery } from "@tanstack/react-query";
import type { ReactElement } from "react";
import { api } from "../api/clients";
import { useText } from "../text";
import { Button, Note } from "../ui/parts";

const askEveryMs = 20_000;

/** Offers a terminal through a neighbour, while one hears a device that does not answer. */
export function Rescue({ device, open }: { device: string; open: (via: string) => void }): ReactElement | null {
	const t = useText();
	const found = useQuery({
		queryKey: ["neighbour", device],
		queryFn: ({ signal }) => api.rescue.findNeighbour({ device }, { signal }),
		refetchInterval: askEveryMs,
		gcTime: 0,
		retry: false,
	});
	if (!found.isSuccess || found.data.neighbour === "") {
		return null;
	}

	const { neighbour } = found.data;
	return (
		<Note tone="warn">
			<strong>{t.terminal.neighbourHears(neighbour)}</strong>
			<div>{t.terminal.rescueHint}</div>
			<div className="gap-top">
				<Button icon="terminal" onClick={() => open(neighbour)}>
					{t.terminal.rescue}
				</Button>
			</div>
		</Note>
	);
}
