import { ConnectError, type Interceptor } from "@connectrpc/connect";
import { FaultSchema } from "../gen/fault_pb";
import { type Outcome, outcomes, problemOf } from "./fault";

/** The calls that change nothing that people would look for afterwards, besides those that begin with List or Get. */
const reading = new Set(
	`Archive Browse Calendar Challenge Compare Contracts Count Describe Devices Discover Events Examine Explain Export Fields Find
	FindNeighbour History InstallLines Kinds Log Map Matrix Mine Open OpenPage Peers Pending Ping PlanFix Posture Prepare Preview
	PreviewMove Profiles Query Questions Read Readiness Render Rights Rules SavedSearches Savings Search Seats Settings Share SignIn
	Status Stock Tables Technicians Test Try Unlock Upload Verify Vulnerabilities Watch WhatIf Whoami`.split(/\s+/),
);

/** The codes which say that a request may have arrived although no answer came. */
const doubtful = new Set(["in-doubt", "device-silent", "machine-silent", "store-silent", "connection-lost", "cancel-missed"]);

let changes = 0;

/** How many calls have changed something since the page was loaded. */
export const changeCount = (): number => changes;

/** The outcome of a call that was to change something, by its error. */
export function outcomeOf(error: ConnectError): Outcome {
	if (error.findDetails(FaultSchema)[0]?.partial) {
		return "partial";
	}
	const { kind, said } = problemOf(error);
	const wasAnswered = kind !== "unavailable" || (said !== undefined && !doubtful.has(said.code));
	return wasAnswered && kind !== "internal" ? "unchanged" : "unknown";
}

/** A dry run, or an edit without edits, by which a page reads the receivers' file. */
const onlyAsks = (request: object): boolean => ("dryRun" in request && request.dryRun === true) || ("edits" in request && Array.isArray(request.edits) && request.edits.length === 0);

/** Notes the outcome of each call that was to change something and has failed, so that its error says it. */
export const noteOutcome: Interceptor = (next) => async (req) => {
	const { name } = req.method;
	// The upload of a package changes nothing until a job names it.
	if (/^(?:List|Get)/.test(name) || reading.has(name) || req.service.name === "PackageService" || (!req.stream && onlyAsks(req.message))) {
		return next(req);
	}

	let hasBegun = false;
	const noted = (error: unknown): ConnectError => {
		const failure = ConnectError.from(error);
		const outcome = outcomeOf(failure);
		// Work that has reported progress may have done some of it.
		outcomes.set(failure, hasBegun && outcome === "unchanged" ? "unknown" : outcome);
		return failure;
	};
	async function* follow<T>(messages: AsyncIterable<T>): AsyncIterable<T> {
		try {
			for await (const message of messages) {
				hasBegun = true;
				yield message;
			}
		} catch (error) {
			throw noted(error);
		}
	}

	const res = await next(req).catch((error: unknown) => Promise.reject(noted(error)));
	if (res.stream) {
		return { ...res, message: follow(res.message) };
	}
	changes++;
	return res;
};
