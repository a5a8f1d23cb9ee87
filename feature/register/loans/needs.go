package loans

import (
	"context"

	jobv1 "warren/api/warren/job/v1"
	"warren/api/warren/job/v1/jobv1connect"
	warrenv1 "warren/api/warren/v1"
)

// Needs holds the node's local services that this package calls. Each service acts with the rights
// of the local caller of the context.
type Needs struct {
	Invites Invites
	Nodes   Nodes
	Records Records
	Runs    Runs
	Jobs    Jobs
}

// Invites is the part of InviteService that creates and revokes the invite for a shipped machine.
type Invites interface {
	Create(context.Context, *warrenv1.CreateInviteRequest) (*warrenv1.CreateInviteResponse, error)
	List(context.Context, *warrenv1.ListInvitesRequest) (*warrenv1.ListInvitesResponse, error)
	Revoke(context.Context, *warrenv1.RevokeInviteRequest) (*warrenv1.RevokeInviteResponse, error)
}

// Nodes is the part of NodeService that revokes a lost machine.
type Nodes interface {
	Revoke(context.Context, *warrenv1.RevokeRequest) (*warrenv1.RevokeResponse, error)
}

// Records is the part of RecordService that tags a shipped laptop.
type Records interface {
	Preview(context.Context, *warrenv1.PreviewRecordsRequest) (*warrenv1.PreviewRecordsResponse, error)
	Change(context.Context, *warrenv1.ChangeRecordsRequest) (*warrenv1.ChangeRecordsResponse, error)
}

// Runs is the part of RunService that starts the job which locks and erases a lost machine.
type Runs interface {
	Preview(context.Context, *jobv1.Spec) (*jobv1.PreviewResponse, error)
	Run(context.Context, *jobv1.RunRequest) (jobv1connect.RunServiceRunClientStream, error)
}

// Jobs is the part of JobService that reads the result of the job on a lost machine.
type Jobs interface {
	Get(context.Context, *jobv1.GetJobRequest) (*jobv1.GetJobResponse, error)
}
