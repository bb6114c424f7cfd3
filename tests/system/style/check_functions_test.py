"""check_functions.py finds each kind of function, and its list of exceptions cannot go stale."""
import unittest

from check_functions import Function, cpp_functions, judge, python_functions

CPP = r'''#define OPEN {
namespace a {
constexpr int kTable[] = {f(1),
                          2};
// A comment's brace: {
template <typename T>
class Box final : public Base {
 public:
  explicit Box(int size = int{1})
      : size_{size}, rest_{1'000} {
    print("}", '}', R"x(
      }")x");
  }
  bool operator==(const Box&) const { return true; }
  void declared();
};

Result<void> Box::run() {
  return call([&] {
    return 1;
  });
}
TEST(Suite, Case) {}
}  // namespace a
'''


class FunctionLengths(unittest.TestCase):
    def test_cpp_functions_are_counted_from_their_signatures(self) -> None:
        self.assertEqual(cpp_functions(CPP), [Function("Box", 9, 5), Function("operator==", 14, 1), Function("Box::run", 18, 5),
                                              Function("Suite.Case", 23, 1)])

    def test_an_unclosed_body_is_an_error(self) -> None:
        self.assertRaisesRegex(SyntaxError, "line 2", cpp_functions, "\nvoid f() {\n")

    def test_python_methods_are_counted(self) -> None:
        self.assertEqual(python_functions("class A:\n    async def f(self):\n        pass\n"), [Function("f", 2, 2)])

    def test_a_long_function_passes_only_with_its_listed_length(self) -> None:
        for lines, exceptions, expected in [(69, "", ""), (70, "", "over 69"), (80, "a.cc f 80", ""), (81, "a.cc f 80", "over 80"),
                                            (79, "a.cc f 80", "lower its number"), (69, "a.cc f 80", "remove the row"),
                                            (80, "b.cc f 80", "over 69")]:
            with self.subTest(lines=lines, exceptions=exceptions):
                findings = "\n".join(judge({"a.cc": [Function("f", 1, lines)]}, exceptions))
                self.assertIn(expected, findings)
                self.assertEqual(bool(findings), bool(expected), findings)
