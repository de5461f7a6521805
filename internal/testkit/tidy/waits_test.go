package tidy

import (
	"fmt"
	"go/ast"
	"go/token"
	"strconv"
	"time"
)

// A wait in a test is either to pass, and then it is short, or bounds what hangs, and then a busy machine must not
// reach it.
const (
	shortWait = time.Second
	longWait  = 30 * time.Second
)

// checkWaits refuses waits in tests that pass on an idle machine and fail on a busy one: bounds of a few seconds, and
// demands that something took less than a constant. Inside synctest.Test the clock is a fake one.
func checkWaits(tree []*source) (found []finding) {
	for _, s := range tree {
		if !s.isTest {
			continue
		}
		bubbles, passed := s.bubbles(), s.passedTimes()
		ast.Inspect(s.ast, func(n ast.Node) bool {
			if n == nil || inside(bubbles, n.Pos()) {
				return true
			}
			what := ""
			switch x := n.(type) {
			case *ast.CallExpr:
				if i, ok := boundArgument(x); ok && len(x.Args) > i {
					if d, ok := constantDuration(x.Args[i]); ok && d >= shortWait && d < longWait {
						what = fmt.Sprintf("a bound of %v, which a busy machine reaches: give it a minute", d)
					}
				}
			case *ast.BinaryExpr:
				measured, _ := x.X.(*ast.Ident)
				if (x.Op == token.GTR || x.Op == token.GEQ) && (isCallOf(x.X, "time", "Since") || measured != nil && passed[measured.Name]) {
					if _, ok := constantDuration(x.Y); ok {
						what = "a demand that something takes less than a time: bound the work, or what has to come first"
					}
				}
			}
			if what != "" {
				found = append(found, finding{place: s.path, message: fmt.Sprintf("%s: %s", s.at(n.Pos()), what)})
			}
			return true
		})
	}
	return found
}

// bubbles are the calls of synctest.Test.
func (s *source) bubbles() (bubbles []ast.Node) {
	name := s.imports()["testing/synctest"]
	ast.Inspect(s.ast, func(n ast.Node) bool {
		if call, ok := n.(*ast.CallExpr); ok && name != "" && isCallOf(call, name, "Test") {
			bubbles = append(bubbles, call)
		}
		return true
	})
	return bubbles
}

// passedTimes are the names of variables that are given time.Since.
func (s *source) passedTimes() map[string]bool {
	names := map[string]bool{}
	ast.Inspect(s.ast, func(n ast.Node) bool {
		if assign, ok := n.(*ast.AssignStmt); ok && len(assign.Lhs) == 1 {
			ast.Inspect(assign.Rhs[0], func(n ast.Node) bool {
				if name, ok := assign.Lhs[0].(*ast.Ident); ok && n != nil && isCallOf(n, "time", "Since") {
					names[name.Name] = true
				}
				return true
			})
		}
		return true
	})
	return names
}

func inside(nodes []ast.Node, pos token.Pos) bool {
	for _, n := range nodes {
		if n.Pos() <= pos && pos < n.End() {
			return true
		}
	}
	return false
}

// boundArgument says which argument of a call is how long to wait.
func boundArgument(call *ast.CallExpr) (index int, ok bool) {
	switch {
	case isCallOf(call, "time", "After"), isCallOf(call, "time", "NewTimer"):
		return 0, true
	case isCallOf(call, "context", "WithTimeout"):
		return 1, true
	}
	f, ok := call.Fun.(*ast.SelectorExpr)
	return 0, ok && f.Sel.Name == "Add" && isCallOf(f.X, "time", "Now")
}

func isCallOf(expr ast.Node, pkg, name string) bool {
	call, ok := expr.(*ast.CallExpr)
	if !ok {
		return false
	}
	f, ok := call.Fun.(*ast.SelectorExpr)
	if !ok || f.Sel.Name != name {
		return false
	}
	x, ok := f.X.(*ast.Ident)
	return ok && x.Name == pkg
}

// constantDuration reads time.Second, 5*time.Second and the like.
func constantDuration(expr ast.Expr) (time.Duration, bool) {
	switch x := expr.(type) {
	case *ast.BasicLit:
		n, err := strconv.ParseInt(x.Value, 0, 64)
		return time.Duration(n), err == nil
	case *ast.BinaryExpr:
		a, okA := constantDuration(x.X)
		b, okB := constantDuration(x.Y)
		return a * b, okA && okB && x.Op == token.MUL
	case *ast.SelectorExpr:
		if pkg, ok := x.X.(*ast.Ident); ok && pkg.Name == "time" {
			unit := map[string]time.Duration{"Millisecond": time.Millisecond, "Second": time.Second, "Minute": time.Minute, "Hour": time.Hour}[x.Sel.Name]
			return unit, unit > 0
		}
	}
	return 0, false
}
