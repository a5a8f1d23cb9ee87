import { createClient, type Interceptor, type Transport } from "@connectrpc/connect";
import { createConnectTransport } from "@connectrpc/connect-web";
import { AlertService } from "../gen/alert_pb";
import { AuditService } from "../gen/audit_pb";
import { SearchService } from "../gen/catalog_pb";
import { ClientService } from "../gen/client_pb";
import { ConsoleService } from "../gen/console_pb";
import { SilenceService } from "../gen/document_pb";
import { ForwardService } from "../gen/forward_pb";
import { InviteService, NodeService, PolicyService, SessionService } from "../gen/local_pb";
import { MeaningService } from "../gen/meaning_pb";
import { NotifyService } from "../gen/notify_pb";
import { QueryService } from "../gen/query_pb";
import { RecordService } from "../gen/records_pb";
import { SiteService } from "../gen/site_pb";
import { TerminalService } from "../gen/terminal_pb";
import { RescueService } from "../gen/rescue_pb";
import { UserService } from "../gen/users_pb";
import { askToUnlock, isLocked } from "../lib/unlock";
import { currentBearer, noteRefusal } from "./bearer";
import { problemOf } from "./fault";
import { noteOutcome } from "./outcome";

const authorize: Interceptor = (next) => async (req) => {
	req.header.set("Authorization", `Bearer ${currentBearer()}`);
	try {
		return await next(req);
	} catch (e) {
		noteRefusal(e);
		throw e;
	}
};

/** A call that has met a locked key has done nothing, and is repeated once the key is unlocked. */
const unlock: Interceptor = (next) => async (req) => {
	try {
		return await next(req);
	} catch (e) {
		if (req.stream || !isLocked(problemOf(e)) || !(await askToUnlock())) {
			throw e;
		}
		return next(req);
	}
};

function browserTransport(): Transport {
	return createConnectTransport({
		baseUrl: location.origin,
		useBinaryFormat: true,
		// Some answers are a controller's, which must not send the call and its bearer on to another procedure.
		fetch: (input, init) => fetch(input, { ...init, redirect: "error" }),
		interceptors: [noteOutcome, unlock, authorize],
	});
}

/** The services that the frame or several pages call. A page makes the client of its own service from transport. */
function clientsOver(t: Transport) {
	return {
		node: createClient(NodeService, t),
		invites: createClient(InviteService, t),
		policy: createClient(PolicyService, t),
		sessions: createClient(SessionService, t),
		terminals: createClient(TerminalService, t),
		rescue: createClient(RescueService, t),
		users: createClient(UserService, t),
		forwards: createClient(ForwardService, t),
		audit: createClient(AuditService, t),
		meaning: createClient(MeaningService, t),
		console: createClient(ConsoleService, t),
		records: createClient(RecordService, t),
		alerts: createClient(AlertService, t),
		silences: createClient(SilenceService, t),
		notify: createClient(NotifyService, t),
		search: createClient(SearchService, t),
		query: createClient(QueryService, t),
		sites: createClient(SiteService, t),
		clients: createClient(ClientService, t),
	};
}

export const transport = browserTransport();
export const api = clientsOver(transport);
