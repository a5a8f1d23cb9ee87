package document

// Kind is the rules for one kind of document. Controllers have to refuse alike:
// a new kind or another bound takes a new format of commands.
type Kind struct {
	// MaxBody is in bytes.
	MaxBody int
	// History is how many versions are kept, the newest included.
	History int
	// Named kinds have many documents; the others have one, without a name.
	Named bool
	// Admin kinds are written by admins. The others are written by any technician,
	// and replaced only by their author or an admin.
	Admin bool
	// Sealed kinds hold secrets.
	Sealed bool
}

// KindOf looks a kind up.
func KindOf(kind string) (Kind, bool) {
	switch kind {
	case "rules":
		return Kind{MaxBody: 256 << 10, History: 10, Admin: true}, true
	case "receivers":
		return Kind{MaxBody: 256 << 10, History: 10, Admin: true, Sealed: true}, true
	case "storage":
		return Kind{MaxBody: 64 << 10, History: 10, Admin: true, Sealed: true}, true
	case "report":
		return Kind{MaxBody: 16 << 10, History: 3, Named: true, Admin: true}, true
	case "search":
		return Kind{MaxBody: 8 << 10, History: 3, Named: true}, true
	case "silence":
		return Kind{MaxBody: 128 << 10, History: 1, Named: true}, true
	default:
		return Kind{}, false
	}
}
