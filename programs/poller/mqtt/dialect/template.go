package dialect

import (
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"text/scanner"

	"github.com/tidwall/gjson"

	"warren/programs/poller/mqtt/sensor"
)

// maxTemplate bounds a template, and with it the work for each message.
const maxTemplate = 256

// template is one of the common forms of Home Assistant's Jinja templates:
//
//	{{ value }}   {{ value_json.a['b'][0] }}   {{ (value_json.a | float / 10) | round(1) }}
//	{{ 'ON' if value_json.a == 1 else 'OFF' }}   {% if value_json.a %}ON{% else %}OFF{% endif %}
type template struct {
	render expression
	// key is the first path into the JSON that it reads, with _ between the parts.
	key string
}

// payload is a message's payload, as text and parsed as JSON.
type payload struct {
	text string
	json gjson.Result
}

// An expression evaluates a part of a template for a payload. It returns None for what the payload
// lacks. A number has its spelling as its Text. An empty list or object is the boolean false, and
// also has its spelling as its Text.
type expression func(payload) sensor.Value

// templates compiles each text once.
type templates struct {
	compiled  map[string]*template
	condition *regexp.Regexp // matches the form {% if %}, which compile rewrites
}

func newTemplates() templates {
	block := func(words string) string { return `\{%-?\s*` + words + `\s*-?%\}` }
	word := `\s*([\w ]*?)\s*`
	return templates{map[string]*template{}, regexp.MustCompile(`^` + block(`if (.+?)`) + word + block(`else`) + word + block(`endif`) + `$`)}
}

// compile returns nil for a form that is not supported. An empty text yields the whole payload.
func (ts templates) compile(text string) *template {
	if t, known := ts.compiled[text]; known || len(text) > maxTemplate {
		return t
	}
	source := ts.condition.ReplaceAllString(strings.TrimSpace(text), `{{ '$2' if $1 else '$3' }}`)
	if source == "" {
		source = "{{ value }}"
	}
	p := &parser{}
	p.scanner.Init(strings.NewReader(strings.ReplaceAll(source, "'", `"`)))
	p.scanner.Error = func(*scanner.Scanner, string) { p.failed = true }
	p.scanner.Mode = scanner.ScanIdents | scanner.ScanFloats | scanner.ScanStrings
	p.next()
	p.expect("{", "{")
	t := &template{render: p.conditional()}
	p.expect("}", "}", "")
	if p.failed {
		t = nil
	} else {
		t.key = p.key
	}
	if len(ts.compiled) < 10_000 {
		ts.compiled[text] = t
	}
	return t
}

// parser is a recursive descent parser for a part of Jinja's grammar, in which a filter binds more
// tightly than arithmetic.
type parser struct {
	scanner    scanner.Scanner
	token, key string
	failed     bool
}

// next returns the current token, and moves to the following one. A token is empty at the end, and
// after a failure.
func (p *parser) next() string {
	token := p.token
	p.token = ""
	if !p.failed && p.scanner.Scan() != scanner.EOF {
		p.token = p.scanner.TokenText()
	}
	return token
}

// accept moves on if the current token is the given one, and returns whether it was.
func (p *parser) accept(token string) bool {
	if p.token != token {
		return false
	}
	p.next()
	return true
}

// expect moves past the given tokens, and fails if they are not next.
func (p *parser) expect(tokens ...string) {
	for _, token := range tokens {
		if !p.accept(token) {
			p.failed = true
		}
	}
}

// conditional parses A, or A if TEST else B. TEST is a value, a comparison by == or !=, or a value
// followed by "is defined".
func (p *parser) conditional() expression {
	then := p.sum()
	if !p.accept("if") {
		return then
	}
	test := p.sum()
	negated := p.token == "!"
	var other expression
	defined := p.accept("is")
	if defined {
		p.expect("defined")
	} else if p.accept("=") || p.accept("!") {
		p.expect("=")
		other = p.sum()
	}
	p.expect("else")
	otherwise := p.conditional()
	return func(in payload) sensor.Value {
		v := test(in)
		holds := v.Number != 0 || (v.Kind == sensor.Text && v.Text != "")
		if other != nil {
			holds = equalValues(v, other(in)) != negated
		}
		switch {
		case defined && v.Kind == sensor.None && then(in).Kind != sensor.None: // then does not depend on what is missing, so otherwise is no default for a missing reading
			return otherwise(in)
		case v.Kind == sensor.None:
			return v
		case holds, defined:
			return then(in)
		}
		return otherwise(in)
	}
}

// equalValues compares two texts, or two other values as numbers. A text equals no other kind.
func equalValues(a, b sensor.Value) bool {
	if a.Kind == sensor.Text || b.Kind == sensor.Text {
		return a.Kind == b.Kind && a.Text == b.Text
	}
	return numberOf(a) == numberOf(b)
}

func (p *parser) sum() expression { return p.chain("+", "-", p.product) }

func (p *parser) product() expression { return p.chain("*", "/", p.filtered) }

// chain parses operands that are joined by either of two operators, from left to right.
func (p *parser) chain(one, other string, operand func() expression) expression {
	e := operand()
	for p.token == one || p.token == other {
		operator := p.next()
		right := operand()
		e = calculate(e, operator, right)
	}
	return e
}

func calculate(left expression, operator string, right expression) expression {
	return func(in payload) sensor.Value {
		a := numberOf(left(in))
		b := numberOf(right(in))
		switch operator {
		case "+":
			return number(a + b)
		case "-":
			return number(a - b)
		case "*":
			return number(a * b)
		case "round":
			return number(math.RoundToEven(a*math.Pow(10, b)) / math.Pow(10, b))
		}
		return number(a / b)
	}
}

// numberOf converts a value to a number. It returns NaN for a value that is none.
func numberOf(v sensor.Value) float64 {
	if v.Kind == sensor.Text {
		if n, err := strconv.ParseFloat(strings.TrimSpace(v.Text), 64); err == nil {
			return n
		}
	} else if v.Kind == sensor.Number || (v.Kind == sensor.Boolean && v.Text == "") {
		return v.Number
	}
	return math.NaN()
}

// number returns n as a Value, and None if it is not finite.
func number(n float64) sensor.Value {
	if math.IsNaN(n) || math.IsInf(n, 0) {
		return sensor.Value{}
	}
	return sensor.Value{Kind: sensor.Number, Number: n}
}

func constant(v sensor.Value) expression { return func(payload) sensor.Value { return v } }

// filtered parses a value followed by any number of filters.
func (p *parser) filtered() expression {
	e := p.primary()
	for p.accept("|") {
		name := p.next()
		argument := constant(number(0))
		if p.accept("(") && !p.accept(")") {
			argument = p.sum()
			p.expect(")")
		}
		e = p.filter(name, e, argument)
	}
	return e
}

// filter applies the named filter to e. No filter gives a default for a missing value, since that
// would be a reading which nobody took.
func (p *parser) filter(name string, e, argument expression) expression {
	switch name {
	case "float":
		return func(in payload) sensor.Value { return number(numberOf(e(in))) }
	case "int":
		return func(in payload) sensor.Value { return number(math.Trunc(numberOf(e(in)))) }
	case "round":
		return calculate(e, "round", argument)
	case "multiply":
		return calculate(e, "*", argument)
	case "upper", "lower":
		return func(in payload) sensor.Value {
			v := e(in)
			if v.Kind != sensor.None && name == "upper" {
				return sensor.Value{Kind: sensor.Text, Text: strings.ToUpper(v.String())}
			} else if v.Kind != sensor.None {
				return sensor.Value{Kind: sensor.Text, Text: strings.ToLower(v.String())}
			}
			return v
		}
	}
	p.failed = p.failed || !slices.Contains([]string{"is_defined", "default", "string", "trim", "to_json", "tojson"}, name)
	return e
}

// primary parses a name, a literal, a conversion, a negation or an expression in parentheses.
func (p *parser) primary() expression {
	switch token := p.next(); token {
	case "value":
		return func(in payload) sensor.Value {
			return sensor.Value{Kind: sensor.Text, Text: strings.TrimSpace(in.text)}
		}
	case "None", "none":
		return constant(sensor.Value{})
	case "value_json":
		return p.path()
	case "(":
		inner := p.conditional()
		p.expect(")")
		return inner
	case "float", "int":
		p.expect("(")
		converted := p.filter(token, p.conditional(), nil)
		p.expect(")")
		return converted
	case "-":
		return calculate(constant(number(0)), "-", p.primary())
	default:
		v := sensor.Parse(strings.ToLower(token))
		if v.Kind == sensor.Text {
			text, err := strconv.Unquote(token)
			v.Text = text
			p.failed = p.failed || err != nil
		}
		return constant(v)
	}
}

// path parses the keys after value_json, in the forms .a, ["a"], [0] and .get("a").
func (p *parser) path() expression {
	var keys, escaped []string
	for p.token == "." || p.token == "[" {
		opening := p.next()
		key := p.next()
		if opening == "[" {
			if !strings.HasPrefix(key, `"`) && sensor.Parse(key).Kind != sensor.Number {
				p.failed = true
			}
			p.expect("]")
		} else if key == "get" && p.accept("(") {
			key = p.next()
			p.expect(")")
		}
		key = strings.Trim(key, `"`)
		keys = append(keys, key)
		escaped = append(escaped, gjson.Escape(key))
	}
	if p.key == "" {
		p.key = strings.Join(keys, "_")
	}
	path := strings.Join(escaped, ".")
	return func(in payload) sensor.Value {
		r := in.json
		if path != "" {
			r = r.Get(path)
		}
		v := valueOf(r)
		if r.Type == gjson.Number {
			v.Text = r.Raw
		} else if r.Type == gjson.JSON && strings.Trim(r.Raw[1:], " \t\r\n]}") == "" {
			v = sensor.Bool(false, r.Raw)
		} else if r.Type == gjson.JSON || (r.Exists() && r.Type == gjson.Null) {
			v = sensor.Value{Kind: sensor.Text, Text: strings.TrimPrefix(r.Raw, "null")}
		}
		return v
	}
}
