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

// Offboarding is a feature's part when a customer, a technician or a replaced machine leaves. Every
// field may be left out.
//
// The functions run on an admin's machine, after Open, and that admin is the local caller of each
// context. They change nothing, and are called again for every preview and step, since nothing
// records how far an offboarding has come. An error stops the offboarding.
type Offboarding struct {
	// Stage says when the items of Left end.
	Stage Stage
	// Left lists what the feature still has of a customer. An item that has ended must not be
	// listed again.
	Left func(context.Context, Customer) ([]Item, error)
	// Export adds files to the export, before anything ends. The export may go to the customer,
	// so the files must hold no secrets and nothing of others.
	Export func(context.Context, Customer, Archive) error
	// Signed lists what stops without the signature of the technician with that name. The End of
	// an item takes it over, and its Id names the version that was shown.
	Signed func(ctx context.Context, technician string) ([]Item, error)
	// Replaced lists what still names an old machine in place of its successor, which belongs to the
	// same customer. The End of an item hands it over, and is called once the successor is a member.
	// Each Note is a sentence that follows the item's name.
	Replaced func(ctx context.Context, old trust.Device, successor identity.NodeID) ([]Item, error)
}

// Stage is a place in the order in which a customer's things end. All stages come after the
// customer's jobs and before their machines. Within a stage, the order is that of Features.
type Stage int

const (
	// WithLibrary is for what people have stored for the customer, like scripts.
	WithLibrary Stage = iota
	// BeforePolicy is for settings that act on the customer's machines.
	BeforePolicy
	// AfterPolicy is for records that people could add to while the policy granted them access.
	AfterPolicy
)

// Customer is a customer who is being offboarded.
type Customer struct {
	// Code may be one that the policy no longer declares.
	Code string
	// HasDevice tells whether an ID is that of a member of theirs, revoked or not, or of one of
	// their devices without an agent.
	HasDevice func(id string) bool
	// SelectsOwnSite tells whether a site's name selects a site of theirs, and no other.
	SelectsOwnSite func(name string) bool
	// Erase is the End of what controllers keep outside Raft. It signs the present time into the
	// customer's profile as Erased, which the feature has to follow on every controller. The end
	// of the offboarding does the same, for what only a controller that is down has.
	Erase func(context.Context) error
}

// Erasures gives, by customer, the time in Unix milliseconds that Customer.Erase has signed.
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

// Item is one thing of a customer or a technician.
type Item struct {
	// Shown is what people see. The commands and the console need words for its Kind and Note.
	Shown *customerv1.OffboardingItem
	// End is nil for a thing that stays, and the Note of Shown then says why.
	End func(context.Context) error
	// Signer is the key that has signed an item of Signed. It is nil for what belongs to a name, as a ticket does.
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
