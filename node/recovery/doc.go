// Package recovery deals with the loss of controllers. It makes backups, restores a controller from
// a backup, and lets the last surviving controller continue alone.
//
//	node -> Snapshot -> Backup + keys of the folder -> archive -> FILE
//	FILE -> archive -> Restore -> node.key, view, raft/, member   (a new folder)
//	raft/ of the survivor -> Recover -> the same folder, one voter
//
// After a restore or a recovery there is one controller, and it must stay the only one. If the
// others came back, they would still have the old cluster, and two of them would have its majority.
// So both operations revoke the other controllers' role, with an admin's key from the state
// directory or with the recovery key. They fail if there are other controllers and neither key is
// available. The revocations are stored in the view before the cluster changes, so the node's port
// rejects the other controllers from the start. They are committed once this controller leads.
//
// The package does not contact other machines. The state directory must not be in use.
package recovery
