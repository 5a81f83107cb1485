package compat

import (
	"fmt"
	"go/types"
	"reflect"
	"strings"
	"testing"

	"golang.org/x/tools/go/packages"
)

// A goAPI collects the facts of exported names.
type goAPI struct {
	facts facts
	// names holds the released name of each type. A type that moves to another
	// package keeps its name through the alias that it leaves behind.
	names map[*types.TypeName]string
}

// goExports maps each exported name, such as pkg/client.New, to its object.
type goExports map[string]types.Object

// loadExports returns the exported names of packages.
func loadExports(t *testing.T, root string, patterns ...string) goExports {
	t.Helper()
	loaded, err := packages.Load(&packages.Config{Dir: root,
		Mode: packages.NeedName | packages.NeedTypes | packages.NeedModule}, patterns...)
	check(t, err)
	exported := goExports{}
	for _, p := range loaded {
		if len(p.Errors) > 0 {
			t.Fatalf("load %s: %v", p.PkgPath, p.Errors)
		}
		for _, name := range p.Types.Scope().Names() {
			if object := p.Types.Scope().Lookup(name); object.Exported() && !strings.Contains(p.PkgPath+"/", "/internal/") {
				exported[strings.TrimPrefix(p.PkgPath, p.Module.Path+"/")+"."+name] = object
			}
		}
	}
	return exported
}

// goFacts describes an exported API. released is nil when it is being recorded.
func goFacts(exported goExports, released facts) facts {
	api := goAPI{facts{}, map[*types.TypeName]string{}}
	for name, object := range exported {
		_, isType := object.(*types.TypeName)
		named, isNamed := types.Unalias(object.Type()).(*types.Named)
		if isType && isNamed && (released == nil || released[name] != "") {
			api.names[named.Obj()] = max(api.names[named.Obj()], name) // the same one of several in every run
		}
	}
	for name, object := range exported {
		api.add(name, object)
	}
	return api.facts
}

func (a goAPI) add(name string, object types.Object) {
	switch object := object.(type) {
	case *types.Const:
		a.facts[name] = "const " + a.text(object.Type()) + " = " + object.Val().ExactString()
	case *types.Var:
		a.facts[name] = "var " + a.text(object.Type())
	case *types.Func:
		a.facts[name] = a.text(object.Type())
	case *types.TypeName:
		a.addType(name, types.Unalias(object.Type()))
	}
}

func (a goAPI) addType(name string, t types.Type) {
	kind := "type"
	if named, ok := t.(*types.Named); ok {
		kind += a.typeParameters(named.TypeParams())
	}
	if fields, ok := t.Underlying().(*types.Struct); ok {
		a.facts[name] = kind + " struct"
		a.addFields(name, fields)
		if types.Comparable(t) {
			a.facts[name+" is comparable"] = ""
		}
	} else {
		// An interface is one fact, because a new method breaks its implementations.
		a.facts[name] = kind + " " + a.text(t.Underlying())
	}
	ofValue := types.NewMethodSet(t)
	for method := range types.NewMethodSet(types.NewPointer(t)).Methods() {
		if m := method.Obj(); m.Exported() {
			a.facts[name+"."+m.Name()] = "method " + a.text(m.Type())
			if ofValue.Lookup(nil, m.Name()) != nil {
				a.facts[name+"."+m.Name()+" has a value receiver"] = ""
			}
		}
	}
}

func (a goAPI) addFields(name string, fields *types.Struct) {
	for i := range fields.NumFields() {
		field := fields.Field(i)
		at := name + "." + field.Name()
		if !field.Exported() {
			if promoted, ok := field.Type().Underlying().(*types.Struct); ok && field.Embedded() {
				a.addFields(name, promoted)
			}
			continue
		}
		a.facts[at] = "field " + a.text(field.Type())
		if field.Embedded() {
			a.facts[at] += " embedded"
		}
		if key, _, _ := strings.Cut(reflect.StructTag(fields.Tag(i)).Get("json"), ","); key != "" {
			a.facts[at] += " json:" + key
		}
	}
}

// text writes a type with released names and without the names of parameters.
func (a goAPI) text(t types.Type) string {
	var parts []string
	switch t := types.Unalias(t).(type) {
	case *types.Named:
		name, ok := a.names[t.Obj()]
		if !ok {
			name, _, _ = strings.Cut(t.String(), "[")
		}
		for argument := range t.TypeArgs().Types() {
			name += "[" + a.text(argument) + "]"
		}
		return name
	case *types.Basic:
		return types.Typ[t.Kind()].Name() // byte is uint8
	case *types.TypeParam:
		return fmt.Sprint("T", t.Index())
	case *types.Pointer:
		return "*" + a.text(t.Elem())
	case *types.Slice:
		return "[]" + a.text(t.Elem())
	case *types.Array:
		return fmt.Sprintf("[%d]%s", t.Len(), a.text(t.Elem()))
	case *types.Map:
		return "map[" + a.text(t.Key()) + "]" + a.text(t.Elem())
	case *types.Chan:
		return [...]string{
			types.SendRecv: "chan ", types.SendOnly: "chan<- ", types.RecvOnly: "<-chan ",
		}[t.Dir()] + a.text(t.Elem())
	case *types.Signature:
		return strings.TrimSuffix("func"+a.typeParameters(t.TypeParams())+a.tuple(t.Params(),
			t.Variadic())+" "+a.tuple(t.Results(), false), " ()")
	case *types.Struct:
		for field := range t.Fields() {
			parts = append(parts, field.Name()+" "+a.text(field.Type()))
		}
		return "struct{" + strings.Join(parts, "; ") + "}"
	case *types.Interface:
		if !t.IsMethodSet() {
			return t.String()
		}
		for method := range t.Methods() {
			parts = append(parts, method.Name()+strings.TrimPrefix(a.text(method.Type()), "func"))
		}
		return "interface{" + strings.Join(parts, "; ") + "}"
	default:
		return t.String()
	}
}

func (a goAPI) tuple(variables *types.Tuple, variadic bool) string {
	var parts []string
	for v := range variables.Variables() {
		parts = append(parts, a.text(v.Type()))
	}
	if last := len(parts) - 1; variadic {
		parts[last] = "..." + strings.TrimPrefix(parts[last], "[]")
	}
	return "(" + strings.Join(parts, ", ") + ")"
}

func (a goAPI) typeParameters(list *types.TypeParamList) (text string) {
	for parameter := range list.TypeParams() {
		text += "[" + a.text(parameter.Constraint()) + "]"
	}
	return text
}
