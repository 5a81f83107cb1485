package document

import (
	"regexp"
)

// This file evaluates the value of spring.config.activate.on-profile, which says for which Spring profiles a
// document applies.

var profileToken = regexp.MustCompile(`[()!&|]|[^()!&|\s]+`)

// matchProfiles evaluates an expression such as "prod & !(eu | us)". ok is false if it is invalid.
func matchProfiles(expression string, active map[string]bool) (match, ok bool) {
	if len(expression) > maxProfileBytes {
		return false, false
	}
	e := &profileExpression{tokens: profileToken.FindAllString(expression, -1), active: active}
	match = e.combination()
	return match, !e.invalid && len(e.tokens) == 0
}

// profileExpression is a recursive-descent evaluator for a profile expression.
type profileExpression struct {
	tokens  []string
	active  map[string]bool
	invalid bool
}

func (e *profileExpression) next() (token string) {
	if len(e.tokens) > 0 {
		token, e.tokens = e.tokens[0], e.tokens[1:]
	}
	return token
}

// combination evaluates operands that are joined by & or |. It refuses a mix of both without parentheses, as
// Spring does.
func (e *profileExpression) combination() bool {
	match := e.operand()
	for previousOperator := ""; len(e.tokens) > 0 && e.tokens[0] != ")"; {
		operator := e.next()
		isOperator := operator == "&" || operator == "|"
		isMixed := previousOperator != "" && operator != previousOperator
		if !isOperator || isMixed {
			e.invalid = true
		}
		previousOperator = operator
		// The operand must consume its tokens even if the result is already known.
		right := e.operand()
		if operator == "&" {
			match = match && right
		} else {
			match = match || right
		}
	}
	return match
}

// operand evaluates a profile's name, a negation, or a combination in parentheses.
func (e *profileExpression) operand() bool {
	switch token := e.next(); token {
	case "!":
		return !e.operand()
	case "(":
		match := e.combination()
		if closing := e.next(); closing != ")" {
			e.invalid = true
		}
		return match
	case "", ")", "&", "|":
		e.invalid = true
		return false
	default:
		return e.active[token]
	}
}
