package host

import (
	"context"
	"encoding/json"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	customerv1 "warren/api/warren/customer/v1"
	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/mesh/identity"
)

// Offboarding holds a feature's hooks for when a customer, a technician or a replaced machine
// leaves. Each feature lists the affected things that it stores, such as scripts or tickets, as
// Items. An admin previews them, and the offboarding then "ends" each by calling its End function,
// which deletes or transfers it. Every field is optional.
//
// The functions run on an admin's machine, after Open, and that admin is the local caller of each
// context. They change nothing, and are called again for every preview and step, since nothing
// records how far an offboarding has come. An error stops the offboarding.
type Offboarding struct {
	// Stage says when the items that Left lists are ended.
	Stage Stage
	// Left lists the customer's items that remain in the feature. An item that has ended must not
	// be listed again.
	Left func(context.Context, Customer) ([]Item, error)
	// Export adds files to the export, before any item is ended. The export may go to the customer,
	// so the files must hold no secrets and no data of other customers.
	Export func(context.Context, Customer, Archive) error
	// Signed lists the items that stop working without the named technician's signature. An item's
	// End makes the admin take it over, and its Shown.Id names the version that the admin
	// previewed.
	Signed func(ctx context.Context, technician string) ([]Item, error)
	// Replaced lists the items that still refer to an old machine instead of its successor, which
	// belongs to the same customer. An item's End moves it to the successor, and is called once the
	// successor is a member. Each Shown.Note is a sentence that follows the item's name.
	Replaced func(ctx context.Context, old trust.Device, successor identity.NodeID) ([]Item, error)
}

// Stage is a position in the order in which a customer's items are ended:
//
//	jobs, WithLibrary, BeforePolicy, removal from the access policy, AfterPolicy, machines
//
// Within a stage, items follow the order of Features.
type Stage int

const (
	// WithLibrary is for items that people have stored for the customer, such as scripts.
	WithLibrary Stage = iota
	// BeforePolicy is for settings that act on the customer's machines.
	BeforePolicy
	// AfterPolicy is for records that people could add to while the policy granted them access.
	AfterPolicy
)

// Customer is a customer who is being offboarded.
type Customer struct {
	// Code is the customer's code. The policy may no longer declare it.
	Code string
	// HasDevice reports whether an ID belongs to one of the customer's members, revoked or not, or
	// to one of their devices without an agent.
	HasDevice func(id string) bool
	// SelectsOwnSite reports whether a site's name selects one of the customer's sites, and no
	// other site.
	SelectsOwnSite func(name string) bool
	// Erase serves as Item.End for data that each controller stores by itself, outside Raft. It
	// deletes nothing directly: it signs the current time into the customer's replicated profile,
	// and the feature has to act on that time on every controller (see Erasures). The last step of
	// the offboarding does the same, for data that exists only on a controller that is down.
	Erase func(context.Context) error
}

// Erasures returns, by customer, the time in Unix milliseconds that Customer.Erase has signed.
func Erasures(documents document.Set) map[string]int64 {
	erasures := map[string]int64{}
	for v := range documents.Newest() {
		if v.Kind != document.Customer {
			continue
		}
		var profile customerv1.Profile
		if proto.Unmarshal(v.Body, &profile) == nil && profile.GetErased() != 0 {
			erasures[v.Name] = profile.GetErased()
		}
	}
	return erasures
}

// Item is something that belongs to a departing customer or technician, such as a script.
type Item struct {
	// Shown describes the item to the user. The CLI and the console need wording for its Kind and
	// Note.
	Shown *customerv1.OffboardingItem
	// End removes or transfers the item. It is nil for an item that stays, and Shown.Note then says
	// why.
	End func(context.Context) error
	// Signer is the key that signed an item listed by Offboarding.Signed. It is nil for an item
	// that is tied only to a name, such as a ticket.
	Signer []byte
}

// Archive adds a file to an export, which has no folders.
type Archive func(name string, content []byte) error

// WriteJSON adds a file with messages as a JSON array.
func WriteJSON[M proto.Message](archive Archive, name string, messages []M) error {
	array := make([]json.RawMessage, len(messages))
	for i, m := range messages {
		encoded, err := protojson.MarshalOptions{UseProtoNames: true}.Marshal(m)
		if err != nil {
			return err
		}
		array[i] = encoded
	}

	text, err := json.MarshalIndent(array, "", "  ")
	if err != nil {
		return err
	}
	return archive(name, append(text, '\n'))
}
