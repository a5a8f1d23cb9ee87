package holder

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"

	"warren/feature/snapshots/member"
	"warren/internal/rpc"
	"warren/mesh/identity"
	"warren/node/fault"
)

// ErrNoRoom is the refusal of a backup that would fill a holder's disk.
var ErrNoRoom = errors.New("its disk has no room")

// Client calls the Folder of a member.
type Client struct {
	// Peers sends a request to the member whose NodeID is the URL's host.
	Peers  rpc.HTTPClient
	Holder identity.NodeID
}

func (c Client) url(file string) string { return member.URL(c.Holder) + Path + file }

// List asks what the holder has.
func (c Client) List(ctx context.Context) (listing Listing, _ error) {
	const maxListing = 4 << 10
	answer, err := member.Exchange(ctx, c.Peers, http.MethodGet, c.url(""), nil, maxListing)
	if err != nil {
		return listing, err
	}

	err = json.Unmarshal(answer, &listing)
	hasValidName := listing.Newest == "" || member.IsCopyName(listing.Newest)
	if err != nil || !hasValidName || !identity.ValidText(listing.Dir, maxListing) {
		return Listing{}, fault.New(fault.Invalid, "its list of backups cannot be read")
	}
	return listing, nil
}

// Put returns once the backup is on the holder's disk. name is a result of member.CopyName.
func (c Client) Put(ctx context.Context, name string, backup []byte, earlier Earlier) error {
	_, err := member.Exchange(ctx, c.Peers, http.MethodPut, c.url(name)+"?"+earlierParameter+"="+string(earlier), backup, 0)
	return err
}

// Clear deletes all backups that the holder has.
func (c Client) Clear(ctx context.Context) error {
	_, err := member.Exchange(ctx, c.Peers, http.MethodDelete, c.url(""), nil, 0)
	return err
}
