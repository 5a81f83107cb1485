package document

import (
	"regexp"
	"slices"
	"strings"

	"github.com/conclave-dev/conclave/internal/document/internal/docmodel"
	"github.com/conclave-dev/conclave/internal/document/internal/springboot"
	"github.com/conclave-dev/conclave/internal/document/internal/tree"
)

// This file makes an override take effect although its source spells the setting differently from the base, as with
// db: {pool: 32} over db.pool: 8.

// listItem matches the rest of a name from its first index. Larger numbers are usually names, as in codes[404].
var listItem = regexp.MustCompile(`\[[0-9]{0,2}\].*`)

// mapKey captures a name in brackets that is no index.
var mapKey = regexp.MustCompile(`\[([^\]]*[^\]0-9][^\]]*)\]`)

// reconcileSpellings handles a setting that the sources spell in different ways, such as maxPool in the base and
// max-pool in an override. The merge sees two fields and keeps both, so the override might have no effect. If the
// file's reader takes both for one setting, the earlier spelling gets the latest value. Otherwise they get a warning.
//
// fields are the leaves of the merged file. reconcileSpellings also removes their settings from sourceValues, so
// that only lost values remain there.
func (f *fileMerge) reconcileSpellings(root *tree.Node, fields []flatField) error {
	f.bindsLoosely = f.framework == spring || (f.framework == unknownFramework && f.looksLikeSpring(root))
	if f.bindsLoosely {
		f.warnOfForeignSeparators(fields)
	}
	// settings holds the name of each field's setting. latestBySetting holds the field from the latest source.
	settings := make([]string, len(fields))
	latestBySetting := make(map[string]flatField, len(fields))
	isList := map[string]bool{}
	for _, field := range fields {
		if field.Kind == tree.KindList {
			isList[f.relaxedName(field)] = true
		}
	}
	for i, field := range fields {
		settings[i] = f.settingName(field, isList)
		latest, found := latestBySetting[settings[i]]
		if !found || latest.From.Precedence < field.From.Precedence {
			latestBySetting[settings[i]] = field
		}
	}
	for i, field := range fields {
		latest := latestBySetting[settings[i]]
		if err := f.reconcileField(field, latest); err != nil {
			return err
		}
		// The setting is in the result, so its value isn't lost.
		if latest.Kind != tree.KindDeleted {
			delete(f.sourceValues, settings[i])
			delete(f.sourceValues, f.relaxedName(field))
		}
	}
	if f.framework == dotnet {
		f.obsolete = laterDuplicates(fields)
	}
	root.Remove(f.obsolete)
	return nil
}

// foreignSeparators turns the separators of .NET's names and of variables into dots.
var foreignSeparators = strings.NewReplacer("__", ".", ":", ".")

// looseName normalizes a name, so that the spellings that any framework takes for one setting become equal.
func looseName(name string) string { return springboot.RelaxedName(foreignSeparators.Replace(name)) }

// relaxedName normalizes a field's name, so that the spellings that may be one setting to the file's reader become
// equal. Spring Boot splits a name at "__" only if it comes from a variable.
func (f *fileMerge) relaxedName(field flatField) string {
	if (f.framework == spring || f.bindsLoosely) && !field.IsDotenvName {
		return springboot.RelaxedName(field.name)
	}
	return looseName(field.name)
}

// warnOfForeignSeparators warns of a name such as db:pool, which looks like an override of db.pool in another source,
// but is another setting to Spring Boot.
func (f *fileMerge) warnOfForeignSeparators(fields []flatField) {
	foreign := map[string]flatField{}
	for _, field := range fields {
		if strings.Contains(field.name, ":") || strings.Contains(field.name, "__") {
			foreign[looseName(field.name)] = field
		}
	}
	if len(foreign) == 0 {
		return
	}
	for _, field := range fields {
		later, found := foreign[looseName(field.name)]
		if !found || later.From == field.From || f.relaxedName(later) == f.relaxedName(field) {
			continue
		}
		earlier := field
		if earlier.From.Precedence > later.From.Precedence {
			earlier, later = later, earlier
		}
		if earlier.Kind != tree.KindDeleted && !f.spellingIsHarmless(earlier, later) {
			f.warn(later.Node, warnSpellings)
		}
	}
}

// looksLikeSpring reports whether a merged file has the name or the field of a Spring Boot file.
func (f *fileMerge) looksLikeSpring(root *tree.Node) bool {
	first := f.Documents[0]
	isSpringField := func(n *tree.Node) bool { return n.Name == "spring" || strings.HasPrefix(n.Name, "spring.") }
	return docmodel.HasProfiles(first.Format) &&
		(springboot.IsFileName(first.Source.Key) || slices.ContainsFunc(root.Children, isSpringField))
}

// isSameSetting reports whether the file's reader takes two flat names for one setting. The caller has found that
// they differ at most in case and separators.
func (f *fileMerge) isSameSetting(a, b string) bool {
	switch {
	// In TOML, "a.b" and b in the table a are two fields. The first source decides, and not the output format, because
	// a conversion must keep a file's values.
	case f.Documents[0].Format == TOML:
		return false
	case f.bindsLoosely:
		return hasMapKeysOf(a, b) && hasMapKeysOf(b, a)
	case f.framework == dotnet:
		return dotnetName(a) != "" && dotnetName(a) == dotnetName(b)
	}
	return f.framework != helm && a == b // To Helm, a.b is an ordinary name.
}

// hasMapKeysOf reports whether name has each bracketed key of other. Spring Boot takes such a key literally, so
// limits[/user-s] and limits[/users] are two entries.
func hasMapKeysOf(name, other string) bool {
	isMissing := func(match []string) bool { return !strings.Contains(name, match[1]) }
	return !slices.ContainsFunc(mapKey.FindAllStringSubmatch(other, -1), isMissing)
}

// dotnetName returns the name under which .NET looks a flat name up. It returns "" for an item of a list, which can't
// be removed without moving the others.
func dotnetName(name string) string {
	if strings.Contains(name, "[") {
		return ""
	}
	return strings.ToLower(strings.ReplaceAll(name, ":", "."))
}

// laterDuplicates returns the fields that repeat an earlier field's name and value. .NET refuses a file with both.
func laterDuplicates(fields []flatField) (duplicates []*tree.Node) {
	first := map[string]*tree.Node{}
	for _, field := range fields {
		name := dotnetName(field.name)
		earlier := first[name]
		if name != "" && earlier == nil {
			first[name] = field.Node
		}
		isCopy := earlier != nil && earlier.Kind == field.Kind && earlier.Text == field.Text
		if isCopy && earlier.From.Precedence != field.From.Precedence {
			duplicates = append(duplicates, field.Node)
		}
	}
	return duplicates
}

// settingName returns the name that all spellings of a field share. isList has that name for each list.
func (f *fileMerge) settingName(field flatField, isList map[string]bool) string {
	// Spring Boot takes a whole list from one source, so all its items count as one setting. For other programs,
	// hosts[0] is an ordinary name, unless the file also has the list hosts.
	if !strings.Contains(field.name, "[") {
		return f.relaxedName(field)
	}
	list := f.relaxedName(flatField{listItem.ReplaceAllString(field.name, ""), field.Node})
	if f.framework == spring || isList[list] {
		return list
	}
	return f.relaxedName(field)
}

// reconcileField gives field the value of latest, which is the same setting in the latest source that has it, or
// warns that the override may have no effect.
func (f *fileMerge) reconcileField(field, latest flatField) error {
	isOverridden := latest.From != field.From
	if !isOverridden || field.Kind == tree.KindDeleted || len(latest.name) > tree.MaxFlatNameBytes {
		return nil
	}
	// A list replaces the items of an earlier source too, such as hosts[0] and hosts[1].
	list := listItem.ReplaceAllString(field.name, "")
	isWholeList := latest.Kind == tree.KindList && !listItem.MatchString(latest.name)
	if isWholeList && list != field.name && f.framework != dotnet && f.isSameSetting(list, latest.name) {
		f.obsolete = append(f.obsolete, field.Node)
		return nil
	}
	concernsList := f.framework == spring || field.Kind == tree.KindList || latest.Kind == tree.KindList
	if concernsList && listItem.MatchString(field.name+latest.name) {
		// One of the two names has an index. Copying a single value can't reconcile lists.
		f.warn(latest.Node, warnItems)
		return nil
	}
	if f.spellingIsHarmless(field, latest) {
		return nil
	}
	if !f.isSameSetting(field.name, latest.name) {
		f.warn(latest.Node, warnSpellings)
		return nil
	}
	if field.Kind != tree.KindList && field.Kind == latest.Kind && field.Text == latest.Text {
		return nil // The values are already equal. Lists aren't compared.
	}
	return f.copyToSpelling(field.Node, latest.Node)
}

// copyToSpelling copies the latest value of a setting to an earlier spelling. Both spellings stay, because a
// placeholder or a map key needs the exact spelling.
func (f *fileMerge) copyToSpelling(earlier, latest *tree.Node) error {
	f.Budget.Nodes += int(latest.Count())
	if f.Budget.Nodes > maxRenderNodes {
		return docmodel.ErrRenderTooLarge
	}
	// The field is attributed to the later source, but keeps its own precedence and comments.
	from := *latest.From
	from.Precedence = earlier.From.Precedence
	formatting := earlier.Formatting
	earlier.Replace(latest)
	earlier.From = &from
	earlier.Formatting = formatting
	return nil
}

// spellingIsHarmless reports whether two spellings of a setting need no warning, because they are meant to be
// distinct, or because the output format gives them one name, so that the later value wins.
func (f *fileMerge) spellingIsHarmless(a, b flatField) bool {
	switch o := f.options; {
	// In .env files, http_proxy and HTTP_PROXY are distinct variables.
	case a.IsDotenvName && b.IsDotenvName && o.Separator == "":
		return true
	case o.Format.HasVariables() && o.Separator == "":
		// db.max-pool and db.max_pool both become DB_MAX_POOL. The "_" only ensures that neither name is empty
		// or starts with a digit.
		return variableName("_"+a.name, o.KeepCase) == variableName("_"+b.name, o.KeepCase)
	// With the separator "__", Db.Pool and db.pool both become DB__POOL.
	case o.Format.HasVariables() && !o.KeepCase:
		return strings.EqualFold(a.name, b.name)
	}
	return f.options.Format == Properties && a.name == b.name
}
