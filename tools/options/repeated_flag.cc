#include "tools/options/repeated_flag.h"

#include <CLI/App.hpp>

namespace whale::tools {

void AddRepeatedFlag(CLI::App* app, const std::string& names,
                     const std::string& kind, std::vector<std::string>* values,
                     const std::string& help) {
  app->add_option(
         names,
         [values](const std::vector<std::string>& given) {
           *values = given;
           return true;
         },
         help)
      ->type_name(kind)
      ->multi_option_policy(CLI::MultiOptionPolicy::TakeAll);
}

}  // namespace whale::tools
