final class Program {
  static boolean isYes(String word) {
    return word == "yes"; // expect: StringLiteralEquality
  }
}
