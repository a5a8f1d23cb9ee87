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

// cvesPath is the field of a machine's vulnerabilities, which is no part of its inventory's JSON.
const cvesPath = "cves"

// CVEs is what is known of a machine's open vulnerabilities. The zero value knows nothing.
type CVEs struct {
	// Open is sorted. Complete is true if the machine is known to have no others.
	Open     []string
	Complete bool
	// MayHave reports whether the machine may have a CVE that Open lacks. If it is nil, it may have any.
	MayHave func(cve string) bool
}

// cvesValue is a value that get works out from a machine's CVEs. It is unknown where nothing is known of them.
func cvesValue(kind string, get func(CVEs) ref.Val) value {
	return value{kind, Lists, func(d *Device) ref.Val {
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

// cvesField is unknown unless the list is complete. partialCVEsField has the uses that a part of it can decide.
func cvesField() field {
	return field{cvesPath, "known vulnerabilities that are open, such as CVE-2023-4911", cvesValue("list", func(cves CVEs) ref.Val {
		if !cves.Complete {
			return nil
		}
		return cves.list()
	})}
}

// partialCVEsField returns the field that stands for x, if x compares the number of CVEs with a constant, or
// is their list where that is searched, looped over, or asked for with has().
func partialCVEsField(x ast.NavigableExpr) (_ field, ok bool) {
	if holds := countComparison(x); holds != nil && !shadowed(x) {
		return field{value: cvesValue("bool", holds)}, true
	}
	if !isCVEs(x) || shadowed(x) {
		return field{}, false
	}

	isSearched := x.Kind() == ast.SelectKind && x.AsSelect().IsTestOnly()
	if parent, hasParent := x.Parent(); hasParent {
		in := operands(parent, operators.In)
		isLoop := parent.Kind() == ast.ComprehensionKind && parent.AsComprehension().IterRange().ID() == x.ID()
		isSearched = isSearched || isLoop || in != nil && in[1].ID() == x.ID()
	}
	return field{value: cvesValue("list", CVEs.list)}, isSearched
}

func isCVEs(x ast.Expr) bool {
	path, isPath := pathOf(x)
	return isPath && path == "device."+cvesPath
}

// countComparison returns the result of x for a machine, if x compares the number of CVEs with an integer, or
// their list with the empty one. Otherwise it returns nil.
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
	limit, isCount := countLimit(args[0], args[1])
	if !isCount {
		limit, isCount = countLimit(args[1], args[0])
		results[0], results[2] = results[2], results[0]
	}
	if !isComparison || !isCount {
		return nil
	}

	holdsFor := func(count int64) bool { return results[1+cmp.Compare(count, limit)] }
	return func(cves CVEs) ref.Val {
		least := int64(len(cves.Open))
		holds := holdsFor(least)
		moreCouldChangeIt := holdsFor(max(least, limit)) != holds || holdsFor(math.MaxInt64) != holds
		if moreCouldChangeIt && !cves.Complete {
			return nil
		}
		return types.Bool(holds)
	}
}

// countLimit returns the number with which one operand has the number of CVEs compared, if it does.
func countLimit(counted, constant ast.Expr) (limit int64, ok bool) {
	if isCVEs(counted) {
		return 0, constant.Kind() == ast.ListKind && constant.AsList().Size() == 0
	}

	sized := operands(counted, overloads.Size)
	if call := counted.AsCall(); call.FunctionName() == overloads.Size && call.IsMemberFunction() {
		sized = []ast.Expr{call.Target()}
	}
	number, isNumber := constant.AsLiteral().(types.Int)
	return int64(number), isNumber && len(sized) == 1 && isCVEs(sized[0])
}

// list ends in an unknown element unless it is complete, so that a loop decides only by what it has found.
func (cves CVEs) list() ref.Val {
	if cves.Complete {
		return cveList{types.NewStringList(types.DefaultTypeAdapter, cves.Open), cves}
	}

	elements := make([]ref.Val, 0, len(cves.Open)+1)
	for _, cve := range cves.Open {
		elements = append(elements, types.String(cve))
	}
	return cveList{types.NewRefValList(types.DefaultTypeAdapter, append(elements, types.NewUnknown(0, nil))), cves}
}

// cveList is a list of CVEs that may lack some, and that finds an ID as people type it.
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
