import { type ReactElement, useEffect, useRef, useState } from "react";

/** Shows a report in the node's sandboxed viewer, which has another origin than the console and runs no script of the report's. */
export function ReportFrame({ title, content }: { title: string; content: Uint8Array }): ReactElement {
	const frame = useRef<HTMLIFrameElement>(null);
	const [address] = useState(() => `/console/viewer/${crypto.randomUUID()}`);
	const [loads, setLoads] = useState(0);
	useEffect(() => {
		if (loads > 0) {
			// A sandboxed frame has no origin that could be named.
			frame.current?.contentWindow?.postMessage(new TextDecoder().decode(content), "*");
		}
	}, [loads, content]);
	return <iframe ref={frame} className="report-frame" title={title} src={address} sandbox="allow-scripts" onLoad={() => setLoads(loads + 1)} />;
}
