package document

import (
	"regexp"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// In a merge of files, a null normally deletes the earlier field: "pool: null" in prod/app.yaml removes the pool of
// base/app.yaml. This file marks the exceptions, just before each document is merged.

// resolveNulls decides whether each null in the later YAML document over deletes a field, stays as a value or is
// skipped, and warns of likely mistakes. base is the earlier value, or nil if the name is new.
func (f *fileMerge) resolveNulls(base, over *tree.Node) {
	if over.Kind != tree.KindObject || over.From.Format != YAML {
		return
	}
	for member := range over.LiveChildren() {
		var old *tree.Node
		if base != nil && base.Kind == tree.KindObject {
			old = base.Member(member.Name)
		}
		overridesObject := old != nil && old.Kind == tree.KindObject
		isUnquoted := member.Style == 0
		switch {
		case overridesObject && isUnquoted && missingSpace.MatchString(member.Text):
			f.warn(member, warnMissingSpace)
			f.recordLoss(member, old, warnMissingSpace)
		case member.Kind != tree.KindNull:
			f.resolveNulls(old, member)
		case old == nil:
			f.checkJoinedName(base, member)
			f.resolveNewNull(member)
		default:
			f.resolveOverridingNull(old, member)
		}
	}
}

const warnJoinedName = "the value is part of the name, because no space follows the colon, so the earlier value stays; add the space"

// checkJoinedName reports a field such as {pool:32}, which YAML reads as a name without a value, if base has pool.
func (f *fileMerge) checkJoinedName(base, null *tree.Node) {
	name, _, _ := strings.Cut(null.Name, ":")
	if isBareNull(null) && base != nil && base.Kind == tree.KindObject && base.Member(name) != nil {
		f.warn(null, warnJoinedName)
		f.recordLoss(null, nil, warnJoinedName)
	}
}

// resolveNewNull handles a null that has no earlier field to delete. The merge drops it unless KeepsNull is set.
func (f *fileMerge) resolveNewNull(null *tree.Node) {
	formatHasNulls := f.options.Format == YAML || f.options.Format == JSON
	switch {
	case f.usesSpringNulls(), isBareNull(null) && formatHasNulls:
		null.KeepsNull = true
	case isBareNull(null), formatHasNulls:
		// The null may be an accident, or the format could have kept it.
		f.warn(null, warnDropped)
	case f.framework == helm:
		f.warn(null, warnChartDefault)
	}
}

// resolveOverridingNull handles a null over the earlier field old. By default, the merge deletes the field. So an
// empty "db:" in an overlay works as in Helm.
func (f *fileMerge) resolveOverridingNull(old, null *tree.Node) {
	if old.Kind == tree.KindNull || (old.Kind == tree.KindDeleted && !f.usesSpringNulls()) {
		return // The null changes nothing.
	}
	if isBareNull(null) && !f.usesSpringNulls() {
		f.recordLoss(null, old, warnEmptyValue)
	}
	if f.framework == helm {
		// Helm needs to see the null to delete a chart's default, but the merge removes the null.
		f.warn(null, warnChartDefault)
		return
	}
	if !isBareNull(null) {
		return // An explicit null deletes the field, as intended.
	}
	if !f.usesSpringNulls() {
		f.warn(null, warnEmptyValue)
		return
	}

	// In Spring Boot a bare null deletes nothing: it leaves an object alone, and empties any other value.
	if old.Kind == tree.KindObject {
		null.Kind = tree.KindDeleted // The merge skips it.
	} else {
		null.KeepsNull = true
	}
}

// isBareNull reports whether a null was written as a name without a value. That is often an accident: "db:" remains
// when the fields below it are commented out.
func isBareNull(null *tree.Node) bool { return null.Spelling == "" && null.Tag == "" }

// usesSpringNulls reports whether nulls follow Spring Boot's rules. Those keep nulls in the result, which TOML can't
// represent.
func (f *fileMerge) usesSpringNulls() bool { return f.framework == spring && f.options.Format != TOML }

// missingSpace matches a YAML scalar such as pool:32, which was probably meant as a field. It doesn't match a
// URL such as http://host.
var missingSpace = regexp.MustCompile(`^[\w.-]+:[^/]`)
