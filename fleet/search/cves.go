package search

import (
	"cmp"
	"math"
	"slices"

	"cel.dev/cel-go/common/ast"
	"cel.dev/cel-go/common/operators"
	"cel.dev/cel-go/common/overloads"
	"cel.dev/cel-go/common/types"
	"cel.dev/cel-go/common/types/ref"
	"cel.dev/cel-go/common/types/traits"

	"warren/fleet/vulnerability"
)

// cvesPath is the path of the field with a machine's vulnerabilities. The JSON of an inventory
// leaves this field out.
const cvesPath = "cves"

// CVEs describes a machine's open vulnerabilities, as far as they are known. The zero value means
// that nothing is known.
type CVEs struct {
	// Open lists the IDs of the known ones, sorted. Complete is true if the machine is known to
	// have no others.
	Open     []string
	Complete bool
	// MayHave reports whether the machine may have a CVE that is not in Open. If MayHave is nil,
	// the machine may have any CVE.
	MayHave func(cve string) bool
}

// cvesAccessor returns an accessor that applies get to a machine's CVEs. The value is unknown if
// nothing is known of them.
func cvesAccessor(kind string, get func(CVEs) ref.Val) accessor {
	return accessor{kind, Lists, func(d *Device) ref.Val {
		if d.OpenCVEs == nil {
			return nil
		}

		cves := d.OpenCVEs()
		if len(cves.Open) == 0 && !cves.Complete && cves.MayHave == nil {
			return nil
		}
		return get(cves)
	}}
}

// cvesField returns the field device.cves, which is unknown unless the machine's list is complete.
// partialCVEsField covers the uses that an incomplete list can decide.
func cvesField() field {
	return field{cvesPath, "known vulnerabilities that are open, such as CVE-2023-4911", cvesAccessor("list", func(cves CVEs) ref.Val {
		if !cves.Complete {
			return nil
		}
		return cves.celList()
	})}
}

// partialCVEsField returns a field to evaluate in place of x, if an incomplete list of CVEs may be
// enough to decide x. That is so if x compares the number of CVEs with a constant, or if x is the
// list itself as the operand of "in", of a loop or of has().
func partialCVEsField(x ast.NavigableExpr) (_ field, ok bool) {
	if compare := countComparison(x); compare != nil && !isDeviceShadowed(x) {
		return field{accessor: cvesAccessor("bool", compare)}, true
	}
	if !isCVEsPath(x) || isDeviceShadowed(x) {
		return field{}, false
	}

	isSearched := x.Kind() == ast.SelectKind && x.AsSelect().IsTestOnly()
	if parent, hasParent := x.Parent(); hasParent {
		in := operandsOf(parent, operators.In)
		isLoop := parent.Kind() == ast.ComprehensionKind && parent.AsComprehension().IterRange().ID() == x.ID()
		isSearched = isSearched || isLoop || in != nil && in[1].ID() == x.ID()
	}
	return field{accessor: cvesAccessor("list", CVEs.celList)}, isSearched
}

func isCVEsPath(x ast.Expr) bool {
	path, isPath := pathOf(x)
	return isPath && path == "device."+cvesPath
}

// countComparison returns a function that evaluates x for a machine, if x compares the number of
// CVEs with an integer or their list with the empty list. Otherwise it returns nil. The function
// returns nil if CVEs that the list lacks could change the result.
func countComparison(x ast.Expr) func(CVEs) ref.Val {
	if x.Kind() != ast.CallKind || len(x.AsCall().Args()) != 2 {
		return nil
	}

	// These are the results for a left operand that is less than the right one, equal to it, and greater.
	results, isComparison := map[string][3]bool{
		operators.Less: {true, false, false}, operators.LessEquals: {true, true, false},
		operators.Equals: {false, true, false}, operators.NotEquals: {true, false, true},
		operators.Greater: {false, false, true}, operators.GreaterEquals: {false, true, true},
	}[x.AsCall().FunctionName()]
	args := x.AsCall().Args()
	limit, isCount := comparedCount(args[0], args[1])
	if !isCount {
		// The CVEs may be on the right side instead. Then "less" and "greater" change places.
		limit, isCount = comparedCount(args[1], args[0])
		results[0], results[2] = results[2], results[0]
	}
	if !isComparison || !isCount {
		return nil
	}

	holdsFor := func(count int64) bool { return results[1+cmp.Compare(count, limit)] }
	return func(cves CVEs) ref.Val {
		knownCount := int64(len(cves.Open))
		holds := holdsFor(knownCount)
		// The true count may be any number from knownCount up. The result can change only at the
		// limit or above it, so it is enough to try those two cases.
		moreCouldChangeIt := holdsFor(max(knownCount, limit)) != holds || holdsFor(math.MaxInt64) != holds
		if moreCouldChangeIt && !cves.Complete {
			return nil
		}
		return types.Bool(holds)
	}
}

// comparedCount returns the constant with which the number of CVEs is compared. ok is true if
// operand is the size of the list of CVEs and constant is an integer, or if operand is the list
// itself and constant is the empty list.
func comparedCount(operand, constant ast.Expr) (limit int64, ok bool) {
	if isCVEsPath(operand) {
		return 0, constant.Kind() == ast.ListKind && constant.AsList().Size() == 0
	}

	sizeArgs := operandsOf(operand, overloads.Size)
	if call := operand.AsCall(); call.FunctionName() == overloads.Size && call.IsMemberFunction() {
		sizeArgs = []ast.Expr{call.Target()}
	}
	number, isNumber := constant.AsLiteral().(types.Int)
	return int64(number), isNumber && len(sizeArgs) == 1 && isCVEsPath(sizeArgs[0])
}

// celList returns the CVEs as a CEL list. An incomplete list ends in an unknown element, so that a
// loop over it has a definite result only if the known elements decide it.
func (cves CVEs) celList() ref.Val {
	if cves.Complete {
		return cveList{types.NewStringList(types.DefaultTypeAdapter, cves.Open), cves}
	}

	elements := make([]ref.Val, 0, len(cves.Open)+1)
	for _, cve := range cves.Open {
		elements = append(elements, types.String(cve))
	}
	return cveList{types.NewRefValList(types.DefaultTypeAdapter, append(elements, types.NewUnknown(0, nil))), cves}
}

// cveList is a CEL list of CVEs that may be incomplete. Its "in" operator accepts an ID in any form
// in which people type it.
type cveList struct {
	traits.Lister
	cves CVEs
}

// Contains implements traits.Container.
func (l cveList) Contains(element ref.Val) ref.Val {
	typed, _ := element.(types.String)
	cve, err := vulnerability.ParseID(string(typed))
	if err != nil {
		cve = string(typed)
	}

	_, found := slices.BinarySearch(l.cves.Open, cve)
	if !found && !l.cves.Complete && (l.cves.MayHave == nil || l.cves.MayHave(cve)) {
		return types.NewUnknown(0, nil)
	}
	return types.Bool(found)
}
