Gem::Specification.new do |gem|
  gem.name = "tanist"
  gem.version = `native/tanist --version`.split.last
  gem.summary = "Live replicas and failover for SQLite"
  gem.authors = ["The Tanist authors"]
  gem.license = "MIT"
  gem.platform = "x86_64-linux"
  gem.files = Dir["{lib,native}/**/*"]
  gem.executables = %w[tanist tanistd]
  gem.add_dependency "sqlite3", ">= 1.4"
end
