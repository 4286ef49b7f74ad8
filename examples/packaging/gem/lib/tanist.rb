require "sqlite3"

# After `require "tanist"`, every database that this process opens goes through the extension.
module Tanist
  PATH = File.expand_path("../native/tanist.so", __dir__)

  SQLite3::Database.new(":memory:") do |db|
    db.enable_load_extension(true)
    db.load_extension(PATH)
  end
end
