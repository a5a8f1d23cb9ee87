package offboard

import (
	"context"

	agentlessv1 "warren/api/warren/agentless/v1"
	fleetv1 "warren/api/warren/fleet/v1"
	gatewayv1 "warren/api/warren/gateway/v1"
	jobv1 "warren/api/warren/job/v1"
	warrenv1 "warren/api/warren/v1"
)

// Needs are the local services that offboarding calls. Each service acts with the rights of the
// local caller in the context.
type Needs struct {
	Jobs    Jobs
	Reports Reports
	Sites   Sites
	Sources Sources
	Audit   Audit
	Invites Invites
	Nodes   Nodes
	Search  Search
	Records Records
}

// Jobs is the part of JobService that exports and cancels jobs, and signs them again.
type Jobs interface {
	List(context.Context, *jobv1.ListJobsRequest) (*jobv1.ListJobsResponse, error)
	Get(context.Context, *jobv1.GetJobRequest) (*jobv1.GetJobResponse, error)
	Cancel(context.Context, *jobv1.JobRequest) (*jobv1.Job, error)
	Again(context.Context, *jobv1.AgainRequest) (*jobv1.Job, error)
}

// Reports is the part of ReportService that renders the reports of an export.
type Reports interface {
	Render(context.Context, *fleetv1.RenderReportRequest) (*fleetv1.RenderedReport, error)
}

// Sites is the part of SiteService that lists sites for an export.
type Sites interface {
	List(context.Context, *gatewayv1.ListSitesRequest) (*gatewayv1.ListSitesResponse, error)
}

// Sources is the part of SourceService that removes a source.
type Sources interface {
	Remove(context.Context, *agentlessv1.RemoveRequest) (*agentlessv1.SourceStatus, error)
}

// Audit is the part of AuditService that lists a customer's records for an export.
type Audit interface {
	List(context.Context, *warrenv1.ListAuditRequest) (*warrenv1.ListAuditResponse, error)
}

// Invites is the part of InviteService that lists and revokes invites, and approves a machine.
type Invites interface {
	Pending(context.Context, *warrenv1.PendingRequest) (*warrenv1.PendingResponse, error)
	Approve(context.Context, *warrenv1.ApproveRequest) (*warrenv1.ApproveResponse, error)
	List(context.Context, *warrenv1.ListInvitesRequest) (*warrenv1.ListInvitesResponse, error)
	Revoke(context.Context, *warrenv1.RevokeInviteRequest) (*warrenv1.RevokeInviteResponse, error)
}

// Nodes is the part of NodeService that revokes one member or technician.
type Nodes interface {
	Revoke(context.Context, *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error)
}

// Records is the part of RecordService that gives a machine the name and tags of another.
type Records interface {
	Change(context.Context, *warrenv1.ChangeRecordsRequest) (*warrenv1.ChangeRecordsResponse, error)
}

// Search is the part of SearchService that reads devices, inventories and saved searches, and
// removes saved searches.
type Search interface {
	Search(context.Context, *fleetv1.SearchRequest) (*fleetv1.SearchResponse, error)
	Describe(context.Context, *fleetv1.DescribeRequest) (*fleetv1.DescribeResponse, error)
	SavedSearches(context.Context, *fleetv1.SavedSearchesRequest) (*fleetv1.SavedSearchesResponse, error)
	RemoveSearch(context.Context, *fleetv1.RemoveSearchRequest) (*fleetv1.SavedSearch, error)
}
