package calls

import (
	_ "embed" // for the OpenAPI file
	"slices"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"warren/api/warren/customer/v1/customerv1connect"
	"warren/api/warren/desk/v1/deskv1connect"
	"warren/api/warren/fleet/v1/fleetv1connect"
	"warren/api/warren/job/v1/jobv1connect"
	"warren/api/warren/register/v1/registerv1connect"
	"warren/api/warren/snapshot/v1/snapshotv1connect"
)

// OpenAPI describes the calls in OpenAPI 3.1. make generate writes it from the schemas.
//
//go:embed openapi.json
var OpenAPI string

// Call is a procedure that the HTTP API publishes. A published call is never removed.
type Call struct {
	// Procedure is the call's URL path, such as "/warren.fleet.v1.SearchService/Search".
	Procedure string
	// About describes the call, for people and for AI assistants.
	About string
	// List is the dotted path of the paged list in the answer, such as "report.findings". It is
	// empty if the answer is not paged.
	List   string
	paging pagingMode
	// Tool is the call's name as a tool of the MCP server, or empty if it is not offered there.
	// ToolList is like List, for a list that is paged only in the tool's answers.
	Tool, ToolList string
	// deviceField names the request field, if any, that holds device IDs. Callers may put device
	// names there too, and resolveDevices replaces them.
	deviceField string
	// Writes marks the calls that change something.
	Writes bool
}

// pagingMode says how much of the paging the service does itself.
type pagingMode int

const (
	// wholeList means that the service returns all rows.
	wholeList pagingMode = iota
	// byLimit means that the service accepts "limit".
	byLimit
	// byOffset means that the service accepts "limit" and "offset", and returns "total".
	byOffset
)

// All returns the published calls.
func All() []Call {
	return []Call{{
		Procedure: fleetv1connect.SearchServiceSearchProcedure, List: "hits", paging: byOffset, Tool: "search_devices",
		About: "Finds devices, each with its record and the summary of its inventory and readings. The query is free text, or a CEL expression such as " +
			`device.customer == "acme" && device.state == "offline". The provider's own machines are listed too. inventoryState says where you may not read one.`,
	}, {
		Procedure: fleetv1connect.SearchServiceFieldsProcedure,
		About:     "Lists the fields that the expressions of a search can use.",
	}, {
		Procedure: fleetv1connect.SearchServiceDescribeProcedure, Tool: "describe_device", ToolList: "inventory.packages",
		About: "Gives all that is known of one device: its record, latest readings, hardware, disks, services and packages.",
	}, {
		Procedure: fleetv1connect.SearchServiceEventsProcedure, List: "events", paging: byLimit, Tool: "list_events", deviceField: "nodes",
		About: "Lists what has changed or happened on devices, newest first.",
	}, {
		Procedure: fleetv1connect.AlertServiceListProcedure, List: "alerts", Tool: "list_alerts", deviceField: "node",
		About: "Lists the alerts. No alerts means all is well only if withheld is 0 and evaluatedAt is recent.",
	}, {
		Procedure: customerv1connect.CustomerServiceListProcedure, List: "customers",
		About: "Lists the customers that you may see.",
	}, {
		Procedure: snapshotv1connect.SnapshotServiceListProcedure, List: "rows",
		About: "Lists the state of the backups, for each machine and plan.",
	}, {
		Procedure: registerv1connect.DueServiceListProcedure, List: "items",
		About: "Lists the register's deadlines that are overdue, near or unknown. It needs a grant of the register.",
	}, {
		Procedure: fleetv1connect.QueryServiceQueryProcedure, Tool: "query_metrics",
		About: `Evaluates PromQL, now or over a range. Series have the label device, as in warren_cpu_used_ratio{device="web-1"}. ` +
			`The expression {device="web-1"} lists all series of that device.`,
	}, {
		Procedure: fleetv1connect.PostureServicePostureProcedure, List: "devices",
		About: "Lists how well each machine is secured.",
	}, {
		Procedure: jobv1connect.PatchServicePendingProcedure, List: "machines", Tool: "list_patches",
		About: "Lists the updates that wait on each machine. noAccess counts the machines that you may not read.",
	}, {
		Procedure: jobv1connect.PatchServiceLogProcedure, List: "runs",
		About: "Lists what patch jobs have installed, newest first.",
	}, {
		Procedure: jobv1connect.PatchServiceVulnerabilitiesProcedure, List: "report.findings",
		About: "Lists the known vulnerabilities. Every page has all machines, to which the findings refer by position.",
	}, {
		Procedure: jobv1connect.JobServiceListProcedure, List: "jobs", paging: byLimit,
		About: "Lists the jobs and their states, newest first.",
	}, {
		Procedure: jobv1connect.JobServiceGetProcedure, Tool: "get_job", ToolList: "results",
		About: "Gives a job's state on each device. A service account is shown neither its work nor its output.",
	}, {
		Procedure: deskv1connect.DeskServiceListProcedure, List: "tickets", paging: byLimit, Tool: "list_tickets",
		About: "Lists the tickets of the help desk, by urgency.",
	}, {
		Procedure: deskv1connect.DeskServiceGetProcedure, Tool: "get_ticket", ToolList: "timeline",
		About: "Gives one ticket with its timeline. Anybody at a customer may have written its text.",
	}, {
		Procedure: deskv1connect.DeskServiceWriteProcedure, Writes: true,
		About: "Opens a ticket, or adds to one. It takes ticket, kind, text and assignee, and for the kind opened title, customer, device, alert and mail. It needs --monitor write.",
	}, {
		Procedure: fleetv1connect.SilenceServiceAcknowledgeProcedure, Writes: true,
		About: "Says that somebody is seeing to an alert. It needs --monitor write.",
	}, {
		Procedure: fleetv1connect.SilenceServiceSilenceProcedure, Writes: true,
		About: "Stops the notifications of one alert, for two hours by default and a day at most. It needs --monitor write.",
	}, {
		Procedure: fleetv1connect.SilenceServiceEndProcedure, Writes: true,
		About: "Ends your own silence or acknowledgement.",
	}, {
		Procedure: registerv1connect.RegisterServiceListProcedure, List: "rows", paging: byOffset,
		About: "Lists rows of the register, at most 1,000 on a page. It needs a grant of the register.",
	}, {
		Procedure: registerv1connect.RegisterServiceGetProcedure,
		About:     "Gives one row of the register.",
	}, {
		Procedure: registerv1connect.RegisterServiceSetProcedure, Writes: true,
		About: "Adds a row to the register, or changes its fields. It needs --register write.",
	}, {
		Procedure: jobv1connect.ProposalServiceCreateProcedure, Tool: "propose_job", Writes: true,
		About: "Proposes a job for devices of one customer. Nothing runs until a person has read and signed it. It needs a reason, spec.selector, and either " +
			`script or spec.work, such as {"command": {"argv": ["uptime"]}} or {"action": {"name": "service.restart", "args": ["nginx"]}}.`,
	}, {
		Procedure: jobv1connect.ProposalServiceListProcedure, List: "proposals",
		About: "Lists your proposals, newest first.",
	}, {
		Procedure: jobv1connect.ProposalServiceGetProcedure, Tool: "get_request",
		About: "Gives a proposal: whether it is open, approved, rejected or expired, and the id of its job or the answer to it.",
	}}
}

// Find returns the published call with the given URL path, and reports whether there is one.
func Find(procedure string) (Call, bool) {
	all := All()
	if i := slices.IndexFunc(all, func(c Call) bool { return c.Procedure == procedure }); i >= 0 {
		return all[i], true
	}
	return Call{}, false
}

// Method returns the call's full protobuf name, such as "warren.fleet.v1.SearchService.Search".
func (c Call) Method() protoreflect.FullName {
	return protoreflect.FullName(strings.ReplaceAll(c.Procedure[1:], "/", "."))
}
