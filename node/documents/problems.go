package documents

import (
	"slices"
	"strings"

	"warren/consensus/document"
	"warren/consensus/trust"
	"warren/fleet"
	"warren/node/problem"
)

// ExposedTo returns the names of the former controllers that could read the secrets in a version of
// a document. Secrets are sealed (encrypted) to each controller, which is then among their Holders.
func ExposedTo(v *document.Version, log *trust.Log) []string {
	var names []string
	for _, id := range v.Holders() {
		if d, ok := log.Device(id); ok && !log.IsController(id) {
			names = append(names, d.Name)
		}
	}
	return names
}

// Problems returns warnings about secrets that this controller cannot read, or that a former
// controller can.
func (k *Keeper) Problems() []problem.Problem {
	current := k.currentSet()
	log := k.cfg.Trust()
	if log == nil {
		return nil
	}

	var out []problem.Problem
	add := func(p problem.Problem) { // the receivers span many documents, so skip duplicates
		if !slices.ContainsFunc(out, func(other problem.Problem) bool { return other.Summary == p.Summary }) {
			out = append(out, p)
		}
	}

	for _, v := range current.sealed {
		what := "alert receivers"
		apply := "warren alerts notify apply FILE"
		if v.Kind == fleet.StorageDocument {
			what = "storage settings"
			apply = "warren storage apply FILE"
		}

		if current.decrypted[v.Hash] == nil {
			add(problem.Problem{
				Code: problem.SecretsUnreadable, Severity: problem.Warning, Args: []string{apply},
				Summary: "this controller cannot read the " + what + " until another controller passes it their key",
				Hint:    "start the other controllers, or " + apply,
			})
		}
		if names := strings.Join(ExposedTo(v, log), ", "); names != "" {
			add(problem.Problem{
				Code: problem.SecretsExposed, Severity: problem.Warning, Args: []string{names, apply},
				Summary: "any passwords and tokens in the " + what + " are known to former controllers: " + names,
				Hint:    "change them, then " + apply,
			})
		}
	}
	return out
}
