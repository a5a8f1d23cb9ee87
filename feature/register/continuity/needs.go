package continuity

import (
	"context"

	continuityv1 "warren/api/warren/continuity/v1"
	crisisv1 "warren/api/warren/crisis/v1"
	snapshotv1 "warren/api/warren/snapshot/v1"
)

// Needs are the local services that the plan is made from. Each answers with the rights of the
// local caller in the context.
type Needs struct {
	Snapshots Snapshots
	Crises    Crises
	Secrets   Secrets
}

// Snapshots is the part of SnapshotService that lists the state of each machine's backups.
type Snapshots interface {
	List(context.Context, *snapshotv1.ListRequest) (*snapshotv1.ListResponse, error)
}

// Crises is the part of CrisisService that lists the crises with their essential jobs.
type Crises interface {
	List(context.Context, *crisisv1.ListCrisesRequest) (*crisisv1.Crises, error)
}

// Secrets is the part of SecretService that lists the secrets without opening them.
type Secrets interface {
	List(context.Context, *continuityv1.ListSecretsRequest) (*continuityv1.ListSecretsResponse, error)
}
