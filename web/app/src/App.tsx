import { type ReactElement, useEffect } from "react";
import { access } from "./api/bearer";
import { useWhoami } from "./api/queries";
import { line } from "./api/watch";
import { later } from "./lib/later";
import { useTitle } from "./lib/page";
import { go, pageOf, useRoute } from "./lib/router";
import { useStore } from "./lib/store";
import { unlocking } from "./lib/unlock";
import { pageNamed } from "./pages/table";
import { Alone } from "./ui/Alone";
import { Stranded } from "./ui/Dialog";
import { Frame } from "./ui/Frame";
import { Gate, GateDialog } from "./ui/Gate";
import { Fault, Loading } from "./ui/parts";
import { Removed } from "./ui/Removed";
import { Toasts } from "./ui/toast";
import { Waiting } from "./ui/Waiting";

const First = later(() => import("./pages/first/First"), Waiting);
const UnlockDialog = later(() => import("./ui/UnlockDialog"), () => null);

export function App(): ReactElement {
	const way = useStore(access);
	const unlocked = useStore(unlocking);
	if (way.kind === "removed") {
		return <Removed problem={way.problem} />;
	}
	return (
		<>
			{way.kind === "in" || way.kind === "expired" ? <Inside /> : <Gate way={way} />}
			{way.kind === "expired" && <GateDialog />}
			{unlocked && <UnlockDialog done={unlocked} />}
			<Stranded />
			<Toasts />
		</>
	);
}

function Inside(): ReactElement {
	const who = useWhoami();
	const state = useStore(line);
	const route = useRoute();
	const page = pageOf(route, who.data?.ownership);
	const shown = pageNamed(page);
	const title = useTitle(shown);
	useEffect(() => {
		document.title = `${title} · ${who.data?.mesh || "warren"}`;
	}, [title, who.data?.mesh]);
	// Whoever has closed the tab before saving the recovery key comes back to that step.
	const recoveryUnsaved = who.data?.recoveryUnsaved;
	useEffect(() => {
		if (recoveryUnsaved) {
			go("#/first");
		}
	}, [recoveryUnsaved]);

	if (who.data === undefined) {
		return (
			<Alone>{who.error && state !== "connecting" ? <Fault error={who.error} again={() => void who.refetch()} /> : <Loading />}</Alone>
		);
	}
	if (!who.data.founded || route.page === "first") {
		return <First who={who.data} />;
	}
	return (
		<Frame who={who.data}>
			<shown.View key={page} args={route.args} />
		</Frame>
	);
}
